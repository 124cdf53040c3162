using System.Net;
using System.Net.Sockets;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>One attempt to send a request to a pod. It moves to another pod if the first is slow to accept.</summary>
/// <param name="failed">The endpoints of the earlier attempts, or null.</param>
internal sealed class UpstreamAttempt(
    Upstream upstream, IPEndPoint endpoint, List<IPEndPoint>? failed, bool canBeReplayed, EndpointHealth health)
{
    /// <summary>The time after which a connection is slow to open: the attempt delay of RFC 8305.</summary>
    public static readonly TimeSpan SlowConnect = TimeSpan.FromMilliseconds(250);

    public IPEndPoint Endpoint { get; private set; } = endpoint;

    /// <summary>Whether the pod's host has failed to acknowledge the request.</summary>
    public bool IsSilent { get; private set; }

    /// <summary>Whether the pod is known to run none of the <see cref="WsgiServers"/>.</summary>
    public bool ReadsChunkedBodies => upstream.ChunkedReaders.ContainsKey(Endpoint);

    public void MarkReadsChunkedBodies() => upstream.ChunkedReaders[Endpoint] = true;

    /// <summary>For <see cref="SilenceWatch"/>. Returns whether another pod can serve the request.</summary>
    public bool OnSilent()
    {
        IsSilent = true;
        health.Avoid(Endpoint);
        return canBeReplayed && FindAlternative() is not null;
    }

    /// <summary>Opens a connection, which may lead to another <see cref="Endpoint"/>.</summary>
    /// <exception cref="HttpRequestException">No connection could be made.</exception>
    public async Task<UpstreamConnection> ConnectAsync(
        UpstreamConnectionPool pool, TimeProvider time, CancellationToken cancellationToken)
    {
        using var losing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var first = OpenAsync(Endpoint, losing.Token);
        await ((Task)first).WaitAsync(SlowConnect, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (first.IsCompleted) return await first;
        health.Avoid(Endpoint);
        if (FindAlternative() is not { } other) return await first;

        // The first connection stays in the race, because all pods may be slow.
        var idle = pool.Acquire(other, canBeReplayed);
        var second = idle is null ? OpenAsync(other, losing.Token) : Task.FromResult(idle);
        var winner = await Task.WhenAny(second, first);
        if (!winner.IsCompletedSuccessfully) winner = winner == first ? second : first;
        var loser = winner == first ? second : first;
        try
        {
            var connection = await winner;
            if (winner == second) Endpoint = other;
            return connection;
        }
        finally
        {
            await losing.CancelAsync();
            await ((Task)loser).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (loser.IsCompletedSuccessfully) (await loser).Dispose();
        }
    }

    private async Task<UpstreamConnection> OpenAsync(IPEndPoint target, CancellationToken cancellationToken)
    {
        Socket socket;
        try
        {
            socket = await UpstreamConnection.ConnectAsync(target, cancellationToken);
        }
        catch (HttpRequestException)
        {
            health.Avoid(target);
            throw;
        }

        return new(socket);
    }

    public IPEndPoint? FindAlternative() => upstream.NextHealthy([.. failed ?? [], Endpoint], health);
}
