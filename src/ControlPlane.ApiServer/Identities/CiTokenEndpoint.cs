using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Writes;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Identities;

/// <summary>Creates a <see cref="CiIdentity"/> and its only token. The caller then binds roles to it.</summary>
internal sealed class CiTokenEndpoint(ApiPipeline pipeline, TokenIssuer issuer)
{
    private const long SecondsMin = 600, SecondsMax = 1L << 32;

    /// <summary>POST issues a token. Without the response to GET, 0.7 would issue one that renews itself.</summary>
    public async Task ServeAsync(HttpContext http)
    {
        if (HttpMethods.IsGet(http.Request.Method))
        {
            await SmallBody.RespondAsync(http, new JsonObject { ["available"] = true });
            return;
        }

        http.Request.RequirePost();
        var body = await SmallBody.ReadAsync(http);
        var id = RandomNumberGenerator.GetHexString(16, lowercase: true);
        var identity = new CiIdentity(body.Text("namespace"), body.Text("app"), id);
        if (!IsName(identity.Namespace) || !IsName(identity.App))
        {
            throw ApiErrors.BadRequest("namespace and app must each have 1 to 63 lowercase letters, digits and dashes");
        }

        if (body["lifetimeSeconds"].Number() is not { } seconds || seconds is < SecondsMin or > SecondsMax)
        {
            throw ApiErrors.BadRequest($"lifetimeSeconds: {Fields.Show(body["lifetimeSeconds"])} is not a number from"
                + $" {SecondsMin} (10 minutes) to {SecondsMax}");
        }

        await SmallBody.RespondAsync(http, await IssueAsync(identity, seconds, http.Caller(), http.RequestAborted));
    }

    private static bool IsName(string name) => name.Length is > 0 and <= 63
        && name.All(one => char.IsAsciiLetterLower(one) || char.IsAsciiDigit(one) || one == '-');

    private async Task<JsonObject> IssueAsync(CiIdentity identity, long seconds, Caller caller, CancellationToken stop)
    {
        var key = identity.Record;
        var view = await pipeline.Context.Store.ReadAsync(stop);

        // The role "edit" lacks the first, so a credential cannot create its successor.
        Require(caller, new("create", "rbac.authorization.k8s.io", "rolebindings", null, key.Namespace, null, ""));
        Require(caller, AccessRequest.For("create", key.Resource, key.Namespace));

        var account = CiIdentity.AccountOf(identity.Namespace, identity.App);
        var accountUid = MetadataReader.Uid(pipeline.Context.Require(view, account).Value.Span);
        var write = new WriteRequest(caller, FieldValidation.Strict, DryRun: false, []);
        var record = await pipeline.CreateAsync(key.Resource, key.Namespace, NewRecord, write, stop);
        var (token, expires) = issuer.IssueForCi(identity, record.Uid, accountUid, seconds);
        return new() { ["id"] = identity.Id, ["token"] = token, ["expires"] = Timestamps.Format(expires) };

        JsonObject NewRecord() => new()
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = new JsonObject
            {
                ["name"] = key.Name,
                ["labels"] = new JsonObject { [CiIdentity.Label] = identity.App },
                ["ownerReferences"] = new JsonArray(new JsonObject
                {
                    ["apiVersion"] = "v1",
                    ["kind"] = "ServiceAccount",
                    ["name"] = account.Name,
                    ["uid"] = accountUid,
                }),
            },
            ["immutable"] = true,
        };
    }

    private void Require(Caller caller, AccessRequest request)
    {
        if (!pipeline.Authorizer.Allows(caller, request)) throw Denials.Of(caller, request);
    }
}
