using System.Buffers;
using System.Text.Json;

namespace ControlPlane.Client.Http;

/// <summary>
/// Batches and sends <see cref="PodReports"/>. A report is sent immediately unless a request is in flight, in which
/// case it waits for that response or for a full batch. Thread-safe.
/// </summary>
internal sealed class ReportSender(ApiConnection connection)
{
    // The server queues larger bodies.
    private const int SizeMaxBytes = 192 * 1024;

    private readonly Queue<Report> _waiting = [];
    private int _senderCount;

    /// <returns>False if the patch was not stored and must be sent separately.</returns>
    public Task<bool> TrySendAsync(ResourceKey pod, ReadOnlyMemory<byte> patch, CancellationToken cancellationToken)
    {
        var report = new Report(pod, patch, cancellationToken);
        bool mustStart;
        lock (_waiting)
        {
            _waiting.Enqueue(report);
            mustStart = _senderCount == 0 || _waiting.Count >= PodReports.CountMax;
            if (mustStart) _senderCount++;
        }

        if (mustStart) _ = SendWaitingAsync();
        return report.IsStored.Task.WaitAsync(cancellationToken);
    }

    // Never throws. Exceptions are passed to the waiting callers.
    private async Task SendWaitingAsync()
    {
        while (DequeueBatch() is { Count: > 0 } reports)
        {
            try
            {
                var response = await connection.FetchAsync(
                    HttpMethod.Post, PodReports.Path, Encode(reports), cancellationToken: reports[0].Cancellation);
                var stored = JsonElement.Parse(response).GetProperty("stored");
                foreach (var (index, report) in reports.Index()) report.IsStored.SetResult(stored[index].GetBoolean());
            }
            catch (Exception error) when (reports[0].Cancellation.IsCancellationRequested
                || error is ApiException { Status.Code: 400 or 403 or 404 or 405 or 413 })
            {
                // Kubernetes lacks the endpoint, or one report caused the whole batch to fail.
                foreach (var report in reports) report.IsStored.TrySetResult(false);
            }
            catch (Exception error)
            {
                foreach (var report in reports) report.IsStored.TrySetException(error);
            }
        }
    }

    // An empty result tells the calling sender to exit. The last sender runs until the queue is empty.
    private List<Report> DequeueBatch()
    {
        var reports = new List<Report>();
        var sizeBytes = 0;
        lock (_waiting)
        {
            var countMax = _senderCount == 1 || _waiting.Count >= PodReports.CountMax ? PodReports.CountMax : 0;
            while (reports.Count < countMax && sizeBytes < SizeMaxBytes && _waiting.TryDequeue(out var next))
            {
                if (next.Cancellation.IsCancellationRequested) continue;
                reports.Add(next);
                sizeBytes += next.Patch.Length;
            }

            if (reports.Count == 0) _senderCount--;
        }

        return reports;
    }

    private static ReadOnlyMemory<byte> Encode(List<Report> reports)
    {
        var body = new ArrayBufferWriter<byte>(reports.Sum(report => report.Patch.Length + 256));
        using var writer = new Utf8JsonWriter(body);
        writer.WriteStartArray();
        foreach (var (pod, patch, _) in reports)
        {
            writer.WriteStartObject();
            writer.WriteString("namespace", pod.Namespace);
            writer.WriteString("name", pod.Name);
            writer.WritePropertyName("patch");
            writer.WriteRawValue(patch.Span, skipInputValidation: true);
            writer.WriteEndObject();
        }

        writer.WriteEndArray();
        writer.Flush();
        return body.WrittenMemory;
    }

    private sealed record Report(ResourceKey Pod, ReadOnlyMemory<byte> Patch, CancellationToken Cancellation)
    {
        public TaskCompletionSource<bool> IsStored { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
