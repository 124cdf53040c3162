using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Pki;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Issues server tokens to administrators, and the cluster's keys to the first host that presents one (ADR 186).
/// </summary>
internal sealed class ServerJoinEndpoint(PipelineContext context, IServerAuthority authority)
{
    public const string TokensPath = MemberEndpoint.Root + "server-tokens";

    private const int HostSecretLength = 64;

    // Enough to copy the token to a host that is already running.
    private static readonly TimeSpan TokenLifetimeDefault = TimeSpan.FromMinutes(15);
    private static readonly TimeSpan TokenLifetimeMax = TimeSpan.FromHours(1);

    private readonly KeyRecords _joins = new(context.Store, KeyRecords.Joins);

    /// <summary>Returns false if this endpoint does not serve the path.</summary>
    public async Task<bool> TryServeAsync(HttpContext http, string path)
    {
        if (path is not (IServerAuthority.JoinPath or TokensPath)) return false;
        http.Request.RequirePost();
        http.Response.Headers.CacheControl = "no-store";
        var response = path == TokensPath ? CreateToken(await SmallBody.ReadAsync(http)) : await JoinAsync(http);
        await SmallBody.RespondAsync(http, response);
        return true;
    }

    private JsonObject CreateToken(SmallBody body)
    {
        var lifetime = JoinEndpoint.LifetimeOf(body, TokenLifetimeMax, "an hour") ?? TokenLifetimeDefault;
        var (token, expires) = authority.IssueToken(lifetime);
        return new JsonObject { ["token"] = token, ["expires"] = Timestamps.Format(expires) };
    }

    private async Task<JsonObject> JoinAsync(HttpContext http)
    {
        // Administrators pass the authorization of every route, but get no keys without a recorded token.
        var tokenId = http.Caller().ServerTokenId ?? throw ApiErrors.ForbiddenPath(
            "only a server token yields the cluster's keys; create one with `controlplane token create --role server`");
        var claim = ClaimOf(await SmallBody.ReadAsync(http), http);
        var bound = await _joins.GetOrAddAsync(tokenId, claim, http.RequestAborted);
        if (bound.Text("hostSecretHash") != claim.Text("hostSecretHash"))
        {
            throw ApiErrors.ForbiddenPath($"this server token was already used by the host {bound.Text("name")}, from"
                + $" {bound.Text("address")}. Create one for each host with `controlplane token create --role server`."
                + " If that host is not yours, it has the cluster's keys: rotate them all");
        }

        var files = new JsonObject();
        foreach (var (name, content) in authority.ReadKeyFiles()) files[name] = content;
        return new JsonObject { ["files"] = files };
    }

    private static JsonObject ClaimOf(SmallBody body, HttpContext http)
    {
        var name = body.Text("name");
        if (ObjectNames.Dns1123SubdomainProblem(name) is { } problem)
        {
            throw ApiErrors.BadRequest($"name: {Fields.Show(name)} is not a host name: {problem}");
        }

        var secret = body.Text("hostSecret");
        if (secret.Length != HostSecretLength || !secret.All(char.IsAsciiHexDigit))
        {
            throw ApiErrors.BadRequest($"hostSecret: must be {HostSecretLength} random hexadecimal digits");
        }

        return new JsonObject
        {
            ["name"] = name,
            ["address"] = http.Connection.RemoteIpAddress?.ToString(),
            ["hostSecretHash"] = Convert.ToHexStringLower(SHA256.HashData(Encoding.ASCII.GetBytes(secret))),
        };
    }
}
