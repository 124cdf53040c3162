using System.Threading.Channels;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;
using Grpc.Core;

namespace ControlPlane.Etcd.Leases;

/// <summary>Serves a keep-alive stream. Renews leases concurrently and responds in request order.</summary>
/// <remarks>
/// etcd clients renew all their leases on one stream, and each renewal is a Raft write. If they ran sequentially, a
/// client with more than a few hundred leases would lose them all.
/// </remarks>
internal static class RenewalStream
{
    /// <summary>
    /// The maximum number of in-flight renewals per stream. At 10 ms per write, 1,000 allow 100,000 renewals per
    /// second. A faster client gets backpressure.
    /// </summary>
    public const int InFlightMax = 1000;

    /// <summary>Runs until the client completes its stream and all responses are sent.</summary>
    /// <param name="requests">The request stream.</param>
    /// <param name="responses">The response stream.</param>
    /// <param name="renew">Called in request order, without waiting for earlier renewals.</param>
    /// <param name="ending">Cancels the stream. Canceled here if a response cannot be produced.</param>
    public static async Task RunAsync(
        IAsyncStreamReader<LeaseKeepAliveRequest> requests, IServerStreamWriter<LeaseKeepAliveResponse> responses,
        Func<LeaseId, Task<LeaseKeepAliveResponse>> renew, CancellationTokenSource ending)
    {
        // The reading loop and the responding loop each hold one more renewal.
        var open = Channel.CreateBounded<Task<LeaseKeepAliveResponse>>(
            new BoundedChannelOptions(InFlightMax - 2) { SingleReader = true, SingleWriter = true });
        var responding = RespondAsync();
        try
        {
            while (await requests.MoveNext(ending.Token))
            {
                await open.Writer.WriteAsync(renew(new LeaseId(requests.Current.ID)), ending.Token);
            }
        }
        finally
        {
            open.Writer.Complete();
            // If both loops fail, report the responding loop's error, which is the cause.
            await responding;
        }

        async Task RespondAsync()
        {
            try
            {
                await foreach (
                    var renewal in open.Reader.ReadAllAsync(ending.Token)) await responses.WriteAsync(await renewal);
            }
            catch
            {
                await ending.CancelAsync();
                throw;
            }
        }
    }
}
