using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Http;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// Serves the hub's events as server-sent events at <c>/hubs/events?kind=Pod</c>, for curl and <c>EventSource</c>.
/// <c>EventSource</c> reconnects by itself and resumes with <c>Last-Event-ID</c>.
/// </summary>
internal sealed class EventStreamEndpoint(LiveContext context)
{
    public const string Path = "/hubs/events";

    // The keep-alive interval. Proxies close connections that are idle for a minute, and a disconnect is only detected
    // on write.
    private static readonly TimeSpan KeepAliveInterval = TimeSpan.FromSeconds(15);

    /// <exception cref="ApiException">The request is invalid or forbidden. Nothing was sent.</exception>
    public async Task ServeAsync(HttpContext http)
    {
        if (http.Request.Method != HttpMethods.Get)
        {
            throw ApiErrors.BadRequest($"{Path} takes GET, not {http.Request.Method}");
        }

        using var ending = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, context.Stopping);
        using var guard = context.NewGuard(http, ending.Cancel);
        var request = RequestOf(http.Request);
        var events = Follow();
        http.Response.ContentType = "text/event-stream";
        http.Response.Headers.CacheControl = "no-cache, private";
        // Disable nginx's response buffering.
        http.Response.Headers["X-Accel-Buffering"] = "no";
        await http.Response.StartAsync(ending.Token);
        var output = http.Response.BodyWriter;
        while (true)
        {
            try
            {
                await SendAsync(output, events, ending);
                break;
            }
            catch (OperationCanceledException) when (ending.IsCancellationRequested)
            {
                // Disconnect, shutdown or a withdrawn permission.
                break;
            }
            catch (ApiException exception) when (exception.Status.Code == StatusCodes.Status410Gone)
            {
                // A browser does not retry after an HTTP error. Restart from a snapshot instead, and have the client
                // discard its state.
                output.Write("data: {\"type\":\"EXPIRED\"}\n\n"u8);
                request = request with { ResourceVersion = null, Snapshot = null };
                events = Follow();
            }
            catch (ApiException failure)
            {
                WriteEnd(output, failure);
                return;
            }
        }

        if (http.RequestAborted.IsCancellationRequested) return;
        WriteEnd(output, guard.Denial ?? ApiErrors.ServiceUnavailable("this server is stopping; watch again"));

        IAsyncEnumerable<LiveEvent> Follow() =>
            new LiveWatch(context, guard).Follow(request, http.Caller(), ending.Token);
    }

    // An event with a name does not reach the onmessage of clients that do not expect it.
    private static void WriteEnd(PipeWriter output, ApiException cause)
    {
        var data = new JsonObject { ["reason"] = cause.Status.Reason, ["message"] = cause.Message };
        Encoding.UTF8.GetBytes($"event: end\ndata: {data.ToJsonString()}\n\n", output);
    }

    private static LiveRequest RequestOf(HttpRequest request)
    {
        HubArgument<LiveRequest>.RequireKnown(request.Query);
        var lastSeen = request.Headers["Last-Event-ID"].ToString();
        return new()
        {
            Kind = request.Text("kind"),
            Resource = request.Text("resource"),
            ApiVersion = request.Text("apiVersion"),
            Namespace = request.Text("namespace"),
            LabelSelector = request.Text("labelSelector"),
            FieldSelector = request.Text("fieldSelector"),
            ResourceVersion = lastSeen.Length > 0 ? lastSeen : request.Text("resourceVersion"),
            Snapshot = request.Text("snapshot") != "false",
        };
    }

    private async Task SendAsync(
        PipeWriter output, IAsyncEnumerable<LiveEvent> source, CancellationTokenSource ending)
    {
        var time = context.Pipeline.Context.Time;
        var stopping = ending.Token;
        var events = source.GetAsyncEnumerator(stopping);
        var next = Task.FromResult(true);
        var keepAlive = Task.Delay(KeepAliveInterval, time, stopping);
        try
        {
            while (true)
            {
                next = events.MoveNextAsync().AsTask();
                while (!next.IsCompleted)
                {
                    // Flush before waiting.
                    await output.SendAsync(stopping);
                    if (await Task.WhenAny(next, keepAlive) == next) break;

                    // Cancellation also completes the timer.
                    stopping.ThrowIfCancellationRequested();
                    output.Write(":\n\n"u8);
                    keepAlive = Task.Delay(KeepAliveInterval, time, stopping);
                }

                if (!await next) break;
                Write(output, events.Current);
                await output.SendWhenFullAsync(stopping);
            }

            await output.SendAsync(stopping);
        }
        finally
        {
            // An enumerator must not be disposed while MoveNextAsync is pending.
            if (!next.IsCompleted) await ending.CancelAsync();
            await Task.WhenAny(next);
            await events.DisposeAsync();
        }
    }

    private static void Write(PipeWriter output, LiveEvent change)
    {
        var head = $"id: {change.ResourceVersion}\ndata: {{\"type\":\"{change.Type}\",\"resourceVersion\":"
            + $"\"{change.ResourceVersion}\",\"object\":";
        Encoding.ASCII.GetBytes(head, output);
        output.Write(change.Object.Json.IsEmpty ? "null"u8 : change.Object.Json.Span);
        output.Write("}\n\n"u8);
    }
}
