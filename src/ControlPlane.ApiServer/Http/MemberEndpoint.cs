using System.Globalization;
using ControlPlane.ApiServer.Administration;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Images;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Http;
using static ControlPlane.ApiServer.Administration.AdministrationBodies;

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
            await SmallBody.RespondAsync(http, ToDocument(await ListAsync(http)));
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
                var body = await ReadAsync(http);
                await RespondAsync(http, await operations.AddLearnerAsync(
                    Require(body.Name, "name"), Require(body.PeerAddress, "peerAddress"), aborted));
                break;
            case ("POST", ["members", var nameOrId, "promote"]):
                await RespondAsync(http, await operations.PromoteAsync(Find(nameOrId), aborted));
                break;
            case ("PUT", ["members", var nameOrId]):
                var address = Require((await ReadAsync(http)).PeerAddress, "peerAddress");
                await RespondAsync(http, await operations.UpdateAddressAsync(Find(nameOrId), address, aborted));
                break;
            case ("DELETE", ["members", var nameOrId]):
                await RespondAsync(http, await operations.RemoveAsync(Find(nameOrId), aborted));
                break;
            case ("POST", ["move-leader"]):
                var target = (await ReadAsync(http)).Target is { } given ? Require(given, "target") : null;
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
    private async Task<MemberListing> ListAsync(HttpContext http)
    {
        var census = images is null || http.Request.Query["blobs"] != "true" ? null
            : await images.TakeCensusAsync(isForChange: false, http.RequestAborted);
        var list = new MemberListing([.. store.Members.Select(member => Describe(member, census?.ReportOf(member)))],
            members?.State.Cluster.ToString(), members?.State.VersionFloor);
        return census?.Lost is not { Count: > 0 } lost ? list : list with
        {
            LostBlobs = lost.Count,
            LostImages = http.Caller().IsIn(Caller.Masters) ? RegistryImage.NamesOf(census.Images, lost) : null,
        };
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

    private static async Task<MemberRequest> ReadAsync(HttpContext http) =>
        ReadRequest<MemberRequest>((await SmallBody.ReadAsync(http)).Document);

    private static string Require(string? value, string field) => value is { Length: > 0 } ? value
        : throw ApiErrors.BadRequest($"{field}: {(value is null ? "is required" : "must be a non-empty string")}");

    private static ListedMember Describe(MemberStatus member, BlobReport? blobs = null) => new(
        member.Name, member.Id.ToString(), member.Role.ToString().ToLowerInvariant(), member.PeerAddress,
        StateOf(member),
        UnreachableSince: member is { HasStarted: true, UnreachableSince: { } since } ? Timestamps.Format(since) : null,
        DiskFull: member.IsDiskFull ? true : null,
        MissingBlobs: blobs?.Missing.Count,
        BlobProblem: blobs is { Missing.Count: > 0 } ? blobs.Problem : null,
        member.MatchIndex, member.VersionLevel,
        DataLost: member.HasLostData ? true : null,
        member.DialError,
        Move: member.Move switch
        {
            MoveState.Pending => ListedMember.MovePending,
            MoveState.Contested => ListedMember.MoveContested,
            _ => null,
        });

    private static string StateOf(MemberStatus member)
    {
        if (!member.HasStarted) return ListedMember.NotStarted;
        if (member.UnreachableSince is not null) return ListedMember.Unreachable;

        // A full disk is listed as such.
        return member is { IsStalled: true, IsDiskFull: false } ? ListedMember.Stalled : ListedMember.Reachable;
    }

    private static async Task RespondAsync(HttpContext http, MembershipOutcome outcome)
    {
        switch (outcome)
        {
            case MembershipOutcome.Done(var member):
                await SmallBody.RespondAsync(http, ToDocument(Describe(member)));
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
