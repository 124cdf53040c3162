using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Storage;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Issues node certificates to agents that present a join token or their current certificate, and issues join tokens to
/// administrators.
/// </summary>
internal sealed class JoinEndpoint(ApiPipeline pipeline, INodeAuthority authority)
{
    public const string TokensPath = MemberEndpoint.Root + "join-tokens";

    // A month is ample for provisioning a host, and limits the damage of a token left in a shell history.
    private static readonly TimeSpan TokenLifetimeMax = TimeSpan.FromDays(30);
    private static readonly TimeSpan TokenLifetimeMin = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan TokenLifetimeDefault = TimeSpan.FromDays(1);

    /// <summary>Returns false if this endpoint does not serve the path.</summary>
    public async Task<bool> TryServeAsync(HttpContext http, string path)
    {
        if (path is not (INodeAuthority.JoinPath or TokensPath)) return false;
        http.Request.RequirePost();
        var body = await SmallBody.ReadAsync(http);
        await SmallBody.RespondAsync(
            http,
            path == INodeAuthority.JoinPath
                ? await JoinAsync(body, http.Caller(), http.RequestAborted)
                : CreateToken(body));
        return true;
    }

    /// <summary>Returns the lifetime that a request asks for a token, or null if it has none.</summary>
    public static TimeSpan? LifetimeOf(SmallBody body, TimeSpan max, string maxInWords)
    {
        if (body["lifetimeSeconds"] is not { } given) return null;

        // Compare as a number, so that a huge value cannot overflow a TimeSpan.
        var isNumber = given is JsonValue value && value.TryGetValue<long>(out var seconds)
            && seconds >= TokenLifetimeMin.TotalSeconds && seconds <= max.TotalSeconds;
        if (isNumber) return Saturating.Seconds(given.GetValue<long>());
        throw ApiErrors.BadRequest($"lifetimeSeconds: {given.ToJsonString()} is not a number from"
            + $" {TokenLifetimeMin.TotalSeconds} (a minute) to {max.TotalSeconds} ({maxInWords})");
    }

    private JsonObject CreateToken(SmallBody body)
    {
        var lifetime = LifetimeOf(body, TokenLifetimeMax, "30 days") ?? TokenLifetimeDefault;
        var node = body.TextOrNull("node") is { } name ? ScopeOf(name).Pattern : "";
        var (token, expires) = authority.IssueJoinToken(lifetime, node);
        return new JsonObject { ["token"] = token, ["expires"] = Timestamps.Format(expires) };
    }

    private static NodeScope ScopeOf(string node)
    {
        var scope = new NodeScope(node);
        var name = scope.IsNumbered ? node[..^2] : node;
        if (ObjectNames.Dns1123SubdomainProblem(name) is { } problem)
        {
            throw ApiErrors.BadRequest($"node: \"{node}\" is not a node name (or a name and \"-*\", for simulated"
                + $" nodes): {problem}");
        }

        return scope;
    }

    private async Task<JsonObject> JoinAsync(SmallBody body, Caller caller, CancellationToken cancellationToken)
    {
        var node = body.Text("node");
        var request = body.Text("certificateRequest");
        var scope = ScopeOf(node);
        if (NodeScope.Of(caller) is { } own)
        {
            if (own != scope)
            {
                throw ApiErrors.ForbiddenPath($"this agent's certificate is for node {own}, and can be renewed for it"
                    + $" only; to join as {scope}, use a join token");
            }
        }
        else if (caller.Extra.TryGetValue(JoinTokens.NodeKey, out var only))
        {
            if (only[0] != node) throw ApiErrors.ForbiddenPath($"this join token is only for node {only[0]}");
        }
        else if (!caller.IsIn(Caller.Masters))
        {
            await RequireNewAsync(scope, cancellationToken);
        }

        try
        {
            var isVerified = caller.IsIn(Caller.Masters) || caller.IsIn(Caller.VerifiedNodes);
            return new JsonObject { ["certificate"] = authority.IssueNode(scope, request, isVerified) };
        }
        catch (FormatException invalid)
        {
            throw ApiErrors.BadRequest($"certificateRequest: {invalid.Message}");
        }
    }

    // Otherwise a join token could be used to impersonate an existing node and read the Secrets of its pods.
    private async Task RequireNewAsync(NodeScope scope, CancellationToken cancellationToken)
    {
        var view = await pipeline.Context.Store.ReadAsync(cancellationToken);
        if (view.Find(Node.Resource, null, scope.Pattern) is null) RequireNoAttachment(view, scope.Pattern);
        string? taken = null;
        if (scope.IsNumbered)
        {
            taken = FindReal(view, scope);
        }
        else if (view.Find(Node.Resource, null, scope.Pattern) is not null)
        {
            taken = scope.Pattern;
        }

        if (taken is null) return;
        throw ApiErrors.NotNow($"node {taken} already exists. If another host has this name, choose a different"
            + " one with --name."
            + $" If this host was reinstalled, delete the old node first: kubectl delete node {taken}."
            + $" If it only lost its certificate, use `controlplane token create --node {taken}`");
    }

    // The host of a deleted Node may still be writing, and a new Node would release its volumes (ADR 142).
    private static void RequireNoAttachment(Store.States.StoreView view, string node)
    {
        var prefix = ObjectKeys.Prefix(CsiKinds.Attachments, null);
        var names = string.Join(' ', view.Range(prefix, ObjectKeys.EndOf(prefix))
            .Where(one => JsonSearch.TextOf(JsonSearch.Find(one.Value.Span, "spec"u8, "nodeName"u8)) == node)
            .Select(one => StoredObjects.ToDocument(one).Text("metadata", "name")));
        if (names.Length == 0) return;
        throw ApiErrors.NotNow($"volumes are still attached to the deleted node {node}. Choose a different name with"
            + $" --name or, once its host is off or reinstalled, run: kubectl delete volumeattachment {names}");
    }

    // Simulated nodes run nothing, so an agent may take over those of a previous agent.
    private static string? FindReal(Store.States.StoreView view, NodeScope scope)
    {
        var prefix = ObjectKeys.Prefix(Node.Resource, null);
        foreach (var record in view.Range(prefix, ObjectKeys.EndOf(prefix)))
        {
            var (_, name) = ObjectKeys.NameOf(Node.Resource, record.Key.Span);
            if (scope.Covers(name)
                && MetadataReader.Labels(record.Value.Span)?.GetValueOrDefault(Node.SimulatedLabel) != "true")
            {
                return name;
            }
        }

        return null;
    }
}
