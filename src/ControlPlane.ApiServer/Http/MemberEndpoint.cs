using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Images;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Serves Raft membership operations (list, add, promote, update, remove), leadership transfer and snapshot download.
/// </summary>
/// <param name="members">Null if the store's membership is managed externally, as with etcd.</param>
internal sealed class MemberEndpoint(IReplicatedStore store, IMemberOperations? members, ImageRegistry? images)
{
    public const string Root = ServerRoutes.Root;

    /// <summary>Returns false if this endpoint does not serve the path.</summary>
    public async Task<bool> TryServeAsync(HttpContext http, string path)
    {
        if (!path.StartsWith(Root, StringComparison.Ordinal)) return false;
        var method = http.Request.Method;
        string[] parts = [.. path[Root.Length..].Split('/').Select(Uri.UnescapeDataString)];
        if (parts is ["members"] && (HttpMethods.IsGet(method) || HttpMethods.IsHead(method)))
        {
            await SmallBody.RespondAsync(http, await ListAsync(http));
            return true;
        }

        if (parts is not (["members"] or ["members", _] or ["members", _, "promote"] or ["move-leader"]
            or ["snapshot"]))
        {
            return false;
        }

        if (members is null)
        {
            throw ApiErrors.NotImplemented("this server stores its objects in etcd; change its members with etcdctl");
        }

        var isForced = http.Request.Query["force"] == "true";
        await ServeAsync(http, method, parts, isForced ? members : images?.Members ?? members);
        return true;
    }

    private async Task ServeAsync(HttpContext http, string method, string[] parts, IMemberOperations operations)
    {
        var aborted = http.RequestAborted;
        switch (method, parts)
        {
            case ("POST", ["members"]):
                var body = await SmallBody.ReadAsync(http);
                await RespondAsync(
                    http, await operations.AddLearnerAsync(body.Text("name"), body.Text("peerAddress"), aborted));
                break;
            case ("POST", ["members", var nameOrId, "promote"]):
                await RespondAsync(http, await operations.PromoteAsync(Find(nameOrId), aborted));
                break;
            case ("PUT", ["members", var nameOrId]):
                var address = (await SmallBody.ReadAsync(http)).Text("peerAddress");
                await RespondAsync(http, await operations.UpdateAddressAsync(Find(nameOrId), address, aborted));
                break;
            case ("DELETE", ["members", var nameOrId]):
                await RespondAsync(http, await operations.RemoveAsync(Find(nameOrId), aborted));
                break;
            case ("POST", ["move-leader"]):
                var target = (await SmallBody.ReadAsync(http)).TextOrNull("target");
                await RespondAsync(
                    http, await operations.MoveLeaderAsync(target is null ? null : Find(target), aborted));
                break;
            case ("GET", ["snapshot"]):
                http.Response.ContentType = "application/octet-stream";
                // The length is not known in advance. The snapshot's checksums detect truncation.
                await operations.WriteSnapshotAsync(http.Response.Body, aborted);
                break;
            default:
                throw ApiErrors.MethodNotAllowed();
        }
    }

    // The census waits for servers that are down, so a client has to ask for it.
    private async Task<JsonObject> ListAsync(HttpContext http)
    {
        var census = images is null || http.Request.Query["blobs"] != "true" ? null
            : await images.TakeCensusAsync(isForChange: false, http.RequestAborted);
        var list = new JsonObject
        {
            ["members"] = new JsonArray([.. store.Members.Select(member => ToJson(member, census?.ReportOf(member)))]),
            ["clusterId"] = members?.State.Cluster.ToString(),
            ["versionFloor"] = members?.State.VersionFloor,
        };
        if (census?.Lost is not { Count: > 0 } lost) return list;
        list["lostBlobs"] = lost.Count;
        if (http.Caller().IsIn(Caller.Masters)) list["lostImages"] = RegistryImage.NamesOf(census.Images, lost);
        return list;
    }

    private MemberId Find(string nameOrId)
    {
        var found = store.Members.FirstOrDefault(member => member.Name == nameOrId)
            ?? store.Members.FirstOrDefault(member => member.Id.ToString() == nameOrId);
        if (found is not null) return found.Id;
        if (ulong.TryParse(nameOrId, NumberStyles.None, CultureInfo.InvariantCulture, out var id))
        {
            return new MemberId(id);
        }

        throw ApiErrors.NotServed($"there is no member {nameOrId}; the members are"
            + $" {string.Join(", ", store.Members.Select(member => member.Name))}");
    }

    private static JsonObject ToJson(MemberStatus member, BlobReport? blobs = null)
    {
        var document = new JsonObject
        {
            ["name"] = member.Name,
            ["id"] = member.Id.ToString(),
            ["role"] = member.Role.ToString().ToLowerInvariant(),
            ["peerAddress"] = member.PeerAddress,
            ["state"] = StateOf(member),
        };
        if (member is { HasStarted: true, UnreachableSince: { } since })
        {
            document["unreachableSince"] = Timestamps.Format(since);
        }

        if (member.IsDiskFull) document["diskFull"] = true;
        if (blobs is not null) document["missingBlobs"] = blobs.Missing.Count;
        if (blobs is { Missing.Count: > 0, Problem: { } problem }) document["blobProblem"] = problem;
        if (member.MatchIndex is { } match) document["matchIndex"] = match;
        if (member.VersionLevel is { } level) document["versionLevel"] = level;
        return document;
    }

    private static string StateOf(MemberStatus member)
    {
        if (!member.HasStarted) return "not started";
        return member.UnreachableSince is null ? "reachable" : "unreachable";
    }

    private static async Task RespondAsync(HttpContext http, MembershipOutcome outcome)
    {
        switch (outcome)
        {
            case MembershipOutcome.Done(var member):
                await SmallBody.RespondAsync(http, ToJson(member));
                break;
            case MembershipOutcome.Rejected(var problem, var reason):
                throw problem switch
                {
                    MembershipProblem.NoSuchMember => ApiErrors.NotServed(reason),
                    MembershipProblem.NoLeader => ApiErrors.ServiceUnavailable(reason),
                    _ => ApiErrors.NotNow(reason),
                };
            case MembershipOutcome.Unknown(var reason):
                throw ApiErrors.Timeout(reason);
        }
    }
}
