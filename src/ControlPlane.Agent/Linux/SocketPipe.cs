using System.Net.Sockets;

namespace ControlPlane.Agent.Linux;

/// <summary>Copies bytes between two connected sockets.</summary>
internal static class SocketPipe
{
    /// <summary>Completes when both directions have ended. An error in one aborts the other.</summary>
    public static Task RunAsync(Socket one, Socket other, CancellationToken cancellationToken) =>
        Task.WhenAll(CopyAsync(one, other, cancellationToken), CopyAsync(other, one, cancellationToken));

    private static async Task CopyAsync(Socket from, Socket to, CancellationToken cancellationToken)
    {
        var isClean = await ConnectionLimiter.TryAsync(async () =>
        {
            await new NetworkStream(from).CopyToAsync(new NetworkStream(to), cancellationToken);
            to.Shutdown(SocketShutdown.Send);
        });
        if (!isClean) to.Dispose();
    }
}
