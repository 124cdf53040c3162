using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Writes;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Identities;

/// <summary>Serves the token issuer's non-resource paths: OIDC discovery, JWKS and users' tokens.</summary>
/// <param name="address">Returns this server's advertised <c>host:port</c>.</param>
internal sealed class IssuerEndpoint(ApiPipeline pipeline, TokenIssuer issuer, Func<string> address)
{
    public const string DiscoveryPath = "/.well-known/openid-configuration", KeysPath = "/openid/v1/jwks";

    // Ten years, as for the CA.
    private const long UserSecondsMin = 600, UserSecondsMax = 87_600 * 3600;

    /// <summary>Returns false if this endpoint does not serve the path.</summary>
    public async Task<bool> TryServeAsync(HttpContext http, string path)
    {
        switch (path)
        {
            case DiscoveryPath or DiscoveryPath + "/":
                http.Request.RequireGet();
                await SmallBody.RespondAsync(http, new()
                {
                    ["issuer"] = ServiceAccountTokens.Issuer,
                    ["jwks_uri"] = $"https://{address()}{KeysPath}",
                    ["response_types_supported"] = new JsonArray("id_token"),
                    ["subject_types_supported"] = new JsonArray("public"),
                    ["id_token_signing_alg_values_supported"] = new JsonArray(JwtSigner.Algorithm),
                });
                return true;
            case KeysPath or KeysPath + "/":
                http.Request.RequireGet();
                await SmallBody.RespondAsync(http, issuer.KeySet(), "application/jwk-set+json");
                return true;
            case UserRecords.TokensPath:
                http.Request.RequirePost();
                await SmallBody.RespondAsync(http, await IssueForUserAsync(http));
                return true;
            case CiIdentity.TokensPath:
                await new CiTokenEndpoint(pipeline, issuer).ServeAsync(http);
                return true;
            default:
                return false;
        }
    }

    private async Task<JsonObject> IssueForUserAsync(HttpContext http)
    {
        // ServerRoutes admits only administrators: the token has all permissions of its name.
        var body = await SmallBody.ReadAsync(http);
        var user = body.Text("user");
        if (UserRecords.NameError(user) is { } error) throw ApiErrors.BadRequest($"user: {Fields.Show(user)} {error}");
        if (body["lifetimeSeconds"].Number() is not { } seconds || seconds is < UserSecondsMin or > UserSecondsMax)
        {
            throw ApiErrors.BadRequest($"lifetimeSeconds: {Fields.Show(body["lifetimeSeconds"])} is not a number from"
                + $" {UserSecondsMin} (10 minutes) to {UserSecondsMax} (10 years)");
        }

        var uid = await EnsureRecordAsync(user, http.Caller(), http.RequestAborted);
        var (token, expires) = issuer.IssueForUser(user, uid, seconds);
        return new() { ["token"] = token, ["expires"] = Timestamps.Format(expires) };
    }

    /// <returns>The record's UID.</returns>
    private async Task<string> EnsureRecordAsync(string user, Caller caller, CancellationToken cancellationToken)
    {
        var key = UserRecords.KeyOf(user);
        if (pipeline.Context.Find(await pipeline.Context.Store.ReadAsync(cancellationToken), key) is { } record)
        {
            return !MetadataReader.IsBeingDeleted(record.Value.Span) ? MetadataReader.Uid(record.Value.Span)
                : throw ApiErrors.NotNow($"user {user} is revoked, but finalizers hold its record; remove them from"
                    + $" ConfigMap {key.Namespace}/{key.Name}");
        }

        var created = await pipeline.CreateAsync(key.Resource, key.Namespace, () => new()
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = new JsonObject
            {
                ["name"] = key.Name,
                ["labels"] = new JsonObject { [UserRecords.Label] = UserRecords.IdOf(user) },
            },
            ["data"] = new JsonObject { ["user"] = user },
            ["immutable"] = true,
        }, new WriteRequest(caller, FieldValidation.Strict, DryRun: false, []), cancellationToken);
        return created.Uid;
    }
}
