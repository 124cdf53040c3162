using ControlPlane.Etcd.Errors;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Etcd.Stores;
using ControlPlane.Etcd.Watches;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;

namespace ControlPlane.Etcd.Services;

/// <summary>
/// etcd's <c>Watch</c> service. Reads the client's requests while the stream's loop writes responses.
/// </summary>
internal sealed class WatchService(ServedStore store, WatchHub hub, LeaderMonitor leader, ProgressNotifier clock)
{
    // etcd's request limit, 1.5 MiB, which clients accept by default.
    private const int ResponseBytesMax = 3 << 19;

    public async Task WatchAsync(IAsyncStreamReader<WatchRequest> requests, ServerCallContext context)
    {
        using var ending = leader.LinkTo(context, hub.Stopping);
        var stream = new WatchStream(hub, store, ResponseBytesMax);
        using var ticking = clock.Register(stream);
        // Send the headers now, so that the client sees an open stream before its first request and the body is
        // writable.
        await context.WriteResponseHeadersAsync([]);
        var writing = WriteAsync();
        try
        {
            while (await requests.MoveNext(ending.Token)) stream.Handle(requests.Current);
        }
        catch (Exception ended) when (ended is OperationCanceledException or IOException or RpcException
            or InvalidOperationException)
        {
            // The client disconnected or the endpoint is stopping. The call ends below, with a status if the client is
            // still connected.
            ending.Cancel();
        }

        stream.Close();
        ending.Cancel();
        try
        {
            await writing;
        }
        catch (Exception ended) when (ended is OperationCanceledException or IOException or InvalidOperationException)
        {
            leader.ThrowIfAbsent(context);
            if (hub.Stopping.IsCancellationRequested) throw EtcdErrors.Of(EtcdErrors.Stopped);
        }

        async Task WriteAsync()
        {
            try
            {
                await stream.WriteAsync(context.GetHttpContext().Response.BodyWriter, ending.Token);
            }
            finally
            {
                // However the writer exits, end the call so that the client does not wait indefinitely.
                await ending.CancelAsync();
            }
        }
    }
}

/// <summary>
/// Binds etcd's <c>Watch</c> method manually, because its responses are written directly to the HTTP body.
/// </summary>
internal sealed class WatchMethods : IServiceMethodProvider<WatchService>
{
    public void OnServiceMethodDiscovery(
        ServiceMethodProviderContext<WatchService> context) => context.AddDuplexStreamingMethod(
        new Method<WatchRequest, WatchResponse>(
            MethodType.DuplexStreaming, Protocol.Watch.Descriptor.FullName, "Watch",
            Marshallers.Of(WatchRequest.Parser), Marshallers.Of(WatchResponse.Parser)),
        [],
        static (service, requests, _, call) => service.WatchAsync(requests, call));
}
