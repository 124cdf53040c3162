using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Membership;

/// <summary>Calls the cluster membership API.</summary>
internal static class MemberApi
{
    public const string Root = "/controlplane/v1/";

    /// <summary>The list of members, with the image blobs that each lacks.</summary>
    public const string ListWithBlobs = "members?blobs=true";

    private static readonly TimeSpan PromoteRetryInterval = TimeSpan.FromMilliseconds(500);

    /// <exception cref="ApiException">The server rejected the request.</exception>
    public static async Task<JsonObject> SendAsync(Cluster cluster,
        Terminal terminal, HttpMethod method, string path, JsonObject? body, CancellationToken cancellationToken)
    {
        ReadOnlyMemory<byte>? bytes = body is null ? null : Encoding.UTF8.GetBytes(body.ToJsonString());
        var response = await ProgressIndicator.ShowAsync(terminal, "contacting the servers",
            cluster.Connection.FetchAsync(method, Root + path, bytes, cancellationToken: cancellationToken));
        return JsonNode.Parse(response) as JsonObject ?? throw new UserException(
            "unexpected response from the server; check that the client and server versions match");
    }

    /// <param name="withBlobs">Whether to count missing image blobs, which waits for servers that are down.</param>
    public static async Task<MemberListing> ListAsync(
        Cluster cluster, Terminal terminal, bool withBlobs, CancellationToken cancellationToken) =>
        AdministrationBodies.ReadResponse<MemberListing>(await SendAsync(
            cluster, terminal, HttpMethod.Get, withBlobs ? ListWithBlobs : "members", null, cancellationToken));

    /// <summary>Returns the value of <c>--join</c> for a new member.</summary>
    public static string JoinListOf(MemberListing listing) => string.Join(',',
        listing.Members.Where(member => !member.IsLearner).Select(member => $"{member.Name}={member.PeerAddress}"));

    /// <summary>Requests a membership change, and returns the member that it concerns.</summary>
    public static async Task<ListedMember> ChangeAsync(Cluster cluster,
        Terminal terminal, HttpMethod method, string path, MemberRequest? body, CancellationToken cancellationToken) =>
        AdministrationBodies.ReadResponse<ListedMember>(await SendAsync(cluster, terminal, method, path,
            body is null ? null : AdministrationBodies.ToDocument(body), cancellationToken));

    /// <summary>Whether an election, or another membership change, can have caused an error.</summary>
    public static bool MayBeTemporary(Exception error) => error is ApiException { Status.Code: 409 or 503 or 504 };

    public static string QueryOf(bool isForced) => isForced ? "?force=true" : "";

    /// <summary>Promotes a learner, retrying until it has caught up or the timeout expires.</summary>
    public static Task<ListedMember> PromoteAsync(
        Cluster cluster, Terminal terminal, string member, TimeSpan timeout, bool isForced,
        CancellationToken cancellationToken)
    {
        var path = $"members/{Uri.EscapeDataString(member)}/promote{QueryOf(isForced)}";
        return Retries.WhileAsync(() => ChangeAsync(cluster, terminal, HttpMethod.Post, path, null, cancellationToken),
            error => error is ApiException { Status.Code: 409 }, PromoteRetryInterval, timeout, cancellationToken);
    }
}
