using System.Text.Json.Serialization;

namespace ControlPlane.ApiServer.Administration;

/// <summary>The response to <c>GET members</c>.</summary>
/// <param name="ClusterId">Null with an external etcd, as is <paramref name="VersionFloor"/>.</param>
/// <param name="LostBlobs">The number of image blobs that no reachable server has, if any.</param>
/// <param name="LostImages">The names of their images. Only administrators get it.</param>
public sealed record MemberListing(
    IReadOnlyList<ListedMember> Members,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? ClusterId = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] int? VersionFloor = null,
    int? LostBlobs = null, string? LostImages = null);

/// <summary>A member in a listing, and the response to a membership change.</summary>
/// <param name="Move">Its position on the responding server's new address, unless it has accepted that.</param>
public sealed record ListedMember(
    string Name, string Id, string Role, string PeerAddress, string State,
    string? UnreachableSince = null, bool? DiskFull = null, int? MissingBlobs = null, string? BlobProblem = null,
    long? MatchIndex = null, int? VersionLevel = null, bool? DataLost = null, string? DialError = null,
    string? Move = null)
{
    /// <summary>The values of <see cref="State"/>.</summary>
    public const string Reachable = "reachable", Unreachable = "unreachable", NotStarted = "not started";

    /// <summary>The <see cref="State"/> of a member that sends messages, but whose log does not advance.</summary>
    public const string Stalled = "stalled";

    /// <summary>The values of <see cref="Move"/>.</summary>
    public const string MovePending = "pending", MoveContested = "contested";

    [JsonIgnore]
    public bool IsLearner => Role == "learner";
}

/// <summary>The body of a request that adds or updates a member, or moves the leadership.</summary>
/// <param name="Target">The name or ID of the new leader, or null for the most up-to-date follower.</param>
public sealed record MemberRequest(string? Name = null, string? PeerAddress = null, string? Target = null);
