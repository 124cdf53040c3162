using System.IO.Pipelines;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Administration;
using ControlPlane.ApiServer.Http;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Logs;

/// <summary>Serves <c>pods/log</c> by streaming the log from the agent.</summary>
internal sealed class LogEndpoint(AgentLogs logs, TimeProvider time)
{
    private const string Base64Protocol = "base64.binary.k8s.io";

    private static readonly TimeSpan FirstChunkTimeout = TimeSpan.FromMilliseconds(250);

    public async Task ServeAsync(HttpContext http, ResourceKey key)
    {
        try
        {
            await SendLogAsync(http, key);
        }
        catch (ApiException error) when (error.HasCause(StatusCauses.NotScheduled))
        {
            // As in Kubernetes, a pod without a node has no log yet, which is not an error.
            http.Response.StatusCode = StatusCodes.Status204NoContent;
        }
    }

    private async Task SendLogAsync(HttpContext http, ResourceKey key)
    {
        var cancellationToken = http.RequestAborted;
        var request = http.Request;
        var isFollowed = request.Flag("follow");
        var protocol = http.WebSockets.IsWebSocketRequest
            ? WebSocketBody.ChooseProtocol(http, ["binary.k8s.io", Base64Protocol]) : null;
        await using var chunks = await logs.OpenAsync(key, request.Text("container"),
            (pod, container) => RequestOf(request, pod, key, container), cancellationToken);
        // The first chunk or error determines the status code. When following, wait only briefly, so that an empty log
        // does not delay the headers.
        var more = chunks.WaitToReadAsync(cancellationToken).AsTask();
        if (isFollowed)
        {
            await Task.WhenAny(more, Task.Delay(FirstChunkTimeout, time, cancellationToken));
        }

        if (!isFollowed || more.IsCompleted) await more;
        if (http.WebSockets.IsWebSocketRequest)
        {
            var framing = protocol == Base64Protocol ? MessageFraming.Base64 : MessageFraming.Binary;
            await WebSocketBody.ServeAsync(http, protocol, framing, CopyAsync, cancellationToken);
            return;
        }

        http.Response.ContentType = "text/plain";
        http.Response.Headers.CacheControl = "no-cache, private";
        await http.Response.StartAsync(cancellationToken);
        await CopyAsync(http.Response.BodyWriter, cancellationToken);

        async Task CopyAsync(PipeWriter output, CancellationToken token)
        {
            await output.SendAsync(token);
            try
            {
                for (; await more.WaitAsync(token); more = chunks.WaitToReadAsync(token).AsTask())
                {
                    while (chunks.TryRead(out var chunk)) await output.WriteAsync(chunk, token);
                    await output.SendAsync(token);
                }
            }
            catch (ApiException exception)
            {
                // The status code is already sent, so append the error to the log stream.
                await output.WriteAsync(Encoding.UTF8.GetBytes($"{exception.Status.Message}\n"), token);
            }
        }
    }

    private static LogRequest RequestOf(HttpRequest request, JsonObject pod, ResourceKey key, string container)
    {
        var errors = new FieldErrors();
        var tail = request.Number("tailLines");
        var limit = request.Number("limitBytes");
        var since = request.Number("sinceSeconds");
        DateTimeOffset? sinceTime = null;
        if (request.Text("sinceTime") is { Length: > 0 } text)
        {
            if (Timestamps.TryParse(text, out var time)) sinceTime = time;
            else throw ApiErrors.BadRequest($"sinceTime: cannot read \"{text}\" as a time; write it like"
                + " 2026-01-02T15:04:05Z");
        }

        if (tail < 0) errors.Invalid("tailLines", $"{tail}", "must be greater than or equal to 0");
        if (limit < 1) errors.Invalid("limitBytes", $"{limit}", "must be greater than 0");
        if (since is not null && sinceTime is not null)
        {
            errors.Forbidden("sinceSeconds", "at most one of `sinceTime` or `sinceSeconds` may be specified");
        }
        else if (since < 1) errors.Invalid("sinceSeconds", $"{since}", "must be greater than 0");
        if (errors.Any) throw ApiErrors.Invalid(new GroupVersionKind("", "v1", "PodLogOptions"), key.Name, errors);
        return new LogRequest
        {
            Id = 0,
            Namespace = key.Namespace!,
            Pod = key.Name,
            PodUid = pod.Metadata().Text("uid"),
            NodeName = "",
            Container = container,
            Follow = request.Flag("follow"),
            Previous = request.Flag("previous"),
            Timestamps = request.Flag("timestamps"),
            TailLines = tail,
            LimitBytes = limit,
            SinceSeconds = since,
            SinceTime = sinceTime,
        };
    }
}
