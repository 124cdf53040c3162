using System.Buffers;
using System.Text.Json;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;

namespace ControlPlane.Client.Http;

/// <summary>Sends <see cref="PodReports"/>. A report leaves at once, unless a request is under way: then it waits
/// for the answer, or until enough others have come to fill a request. Safe from any thread.</summary>
internal sealed class ReportSender(ApiConnection connection)
{
    // Larger bodies have to queue in the server.
    private const int SizeMaxBytes = 192 * 1024;

    private readonly Queue<Report> _waiting = [];
    private int _senderCount;

    /// <returns>False: the patch was not stored, and must be sent alone.</returns>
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

    // Never fails: the callers get the exceptions.
    private async Task SendWaitingAsync()
    {
        while (Take() is { Count: > 0 } reports)
        {
            try
            {
                var answer = await connection.FetchAsync(
                    HttpMethod.Post, PodReports.Path, Encode(reports), cancellationToken: reports[0].Cancellation);
                var stored = JsonElement.Parse(answer).GetProperty("stored");
                foreach (var (index, report) in reports.Index()) report.IsStored.SetResult(stored[index].GetBoolean());
            }
            catch (Exception trouble) when (reports[0].Cancellation.IsCancellationRequested
                || trouble is ApiException { Status.Code: 400 or 403 or 404 or 405 or 413 })
            {
                // An older server does not know the path, or one report has spoilt the request for the others.
                foreach (var report in reports) report.IsStored.TrySetResult(false);
            }
            catch (Exception trouble)
            {
                foreach (var report in reports) report.IsStored.TrySetException(trouble);
            }
        }
    }

    // Empty: the caller is no sender any more. The last sender stays until no report waits.
    private List<Report> Take()
    {
        var (reports, sizeBytes) = (new List<Report>(), 0);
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
