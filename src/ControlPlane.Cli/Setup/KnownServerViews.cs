using System.Net.Sockets;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Replica;

namespace ControlPlane.Cli.Setup;

/// <summary>One server's list of the members, which it has even without a quorum.</summary>
internal sealed record ServerView(Uri Url, MemberListing Listing)
{
    public ListedMember? Leader => Listing.Members.FirstOrDefault(member => member.Role == "leader");

    public ListedMember? Find(MemberId? id) => Listing.Members.FirstOrDefault(member => member.Id == id?.ToString());
}

/// <summary>Asks each server that this host knows of, side by side, since any of them may be gone or stale.</summary>
internal sealed class KnownServerViews(ClientConfig admin)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>For requests whose failure is expected.</summary>
    public static Terminal Silent { get; } = new(TextWriter.Null, TextWriter.Null, TextReader.Null);

    /// <summary>Returns the API URLs that the flags and this host's files name, including its recorded one.</summary>
    public static List<Uri> UrlsOf(SetupState saved, SetupRequest request)
    {
        var remembered = MemberRecord.Read(SetupState.MemberRecordPath)?.Peers ?? [];
        var joined = saved.Peers is { Length: > 0 } list ? PeerAddress.ParseList(list) : [];
        var peers = remembered.Concat(joined).Select(peer => SetupState.ApiUrlOf(HostOf(peer.Address)));
        var cached = ClaimGuard.CachedServersOf(SetupState.AgentDirectory);
        return [.. request.JoinUrls.Union(peers).Union(cached).Union(saved.JoinUrls).Union([saved.ApiUrl])];
    }

    public static string HostOf(string peerAddress) => new Uri($"tcp://{peerAddress}").Host;

    /// <summary>Returns the first URL that accepts a TCP connection, or null. It needs no credentials.</summary>
    public static async Task<Uri?> FindListeningAsync(IEnumerable<Uri> urls, CancellationToken stop)
    {
        var listening = await Task.WhenAll(urls.Select(url => TryConnectAsync(url, stop)));
        return listening.OfType<Uri>().FirstOrDefault();
    }

    public Cluster Connect(IEnumerable<Uri> urls) => new(admin with { Servers = [.. urls] }, null, Silent);

    /// <summary>Returns the views of the servers that respond.</summary>
    public async Task<List<ServerView>> ReadAsync(IEnumerable<Uri> urls, CancellationToken stop) =>
        [.. (await Task.WhenAll(urls.Select(url => TryReadAsync(url, stop)))).OfType<ServerView>()];

    /// <summary>Reads the servers that respond at first until their views are accepted, and returns the last.</summary>
    public async Task<List<ServerView>> ReadUntilAsync(
        IEnumerable<Uri> urls, Func<List<ServerView>, bool> isDone, TimeSpan timeout, CancellationToken stop)
    {
        var first = await ReadAsync(urls, stop);
        if (first.Count == 0 || isDone(first)) return first;
        return await Poll.UntilAsync(() => ReadAsync(first.Select(view => view.Url), stop),
            isDone, PollInterval, timeout, TimeProvider.System, stop);
    }

    /// <summary>Returns null if the server does not respond.</summary>
    public async Task<ServerView?> TryReadAsync(Uri url, CancellationToken stop)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(Timeout);
        using var cluster = Connect([url]);
        try
        {
            return new ServerView(url, await MemberApi.ListAsync(cluster, Silent, withBlobs: false, timeout.Token));
        }
        catch (Exception down) when (down is IOException or ApiException or OperationCanceledException)
        {
            stop.ThrowIfCancellationRequested();
            return null;
        }
    }

    private static async Task<Uri?> TryConnectAsync(Uri url, CancellationToken stop)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(Timeout);
        using var client = new TcpClient();
        try
        {
            await client.ConnectAsync(url.IdnHost, url.Port, timeout.Token);
            return url;
        }
        catch (Exception down) when (down is SocketException or OperationCanceledException)
        {
            stop.ThrowIfCancellationRequested();
            return null;
        }
    }
}
