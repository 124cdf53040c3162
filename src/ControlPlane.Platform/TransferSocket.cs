using System.Net.WebSockets;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace ControlPlane.Platform;

/// <summary>
/// The session in which an agent sends or receives a volume's archive. The archive is a series of binary messages,
/// ended by an empty one. The agent also sends a <see cref="TransferReport"/> as text every second, and at the end.
/// </summary>
internal sealed class TransferSocket(WebSocket socket)
{
    public const string Probe = "probe", Export = "export", Import = "import", Digest = "digest";

    /// <summary>An export as of one moment, for which the agent may pause the writers.</summary>
    public const string ExportMoment = "export-moment";

    /// <summary>Marks an exec session as a backup hook, of which a container runs one at a time.</summary>
    public const string Hook = "hook";

    private const int ChunkBytes = 64 << 10;

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);

    private readonly MessageSocket _socket = new(socket, ChunkBytes);

    public Task SendAsync(TransferReport report, CancellationToken stop) => _socket.SendAsync(
        JsonSerializer.SerializeToUtf8Bytes(report, TransferJson.Default.TransferReport),
        WebSocketMessageType.Text, stop, stop);

    public async Task SendArchiveAsync(Stream archive, CancellationToken stop)
    {
        var buffer = new byte[ChunkBytes];
        for (var count = -1; count != 0;)
        {
            count = await archive.ReadAsync(buffer, stop);
            await _socket.SendAsync(buffer.AsMemory(0, count), WebSocketMessageType.Binary, stop, stop);
        }
    }

    /// <summary>For the agent. Returns only if the archive is complete.</summary>
    public async Task ReceiveArchiveAsync(Stream archive, CancellationToken stop)
    {
        while (await ReceiveAsync(stop) is (_, { Length: > 0 } bytes)) await archive.WriteAsync(bytes, stop);
    }

    /// <summary>For the server. Copies any archive, and returns the digest of the agent's directory.</summary>
    /// <exception cref="TransferException">The agent reported an error.</exception>
    public async Task<string> ReceiveResultAsync(
        Stream archive, Action<TransferReport> onReport, CancellationToken stop)
    {
        using var idle = CancellationTokenSource.CreateLinkedTokenSource(stop);
        try
        {
            while (true)
            {
                idle.CancelAfter(IdleTimeout);
                var (type, bytes) = await ReceiveAsync(idle.Token);
                idle.CancelAfter(Timeout.Infinite);
                if (type == WebSocketMessageType.Binary) await archive.WriteAsync(bytes, stop);
                else if (JsonSerializer.Deserialize(bytes.Span, TransferJson.Default.TransferReport) is { } report)
                {
                    if (report.Error is { } error) throw new TransferException(error);
                    onReport(report);
                    if (report.Digest is { } digest) return digest;
                }
            }
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            throw new WebSocketException("no response");
        }
    }

    /// <summary>Discards messages until the peer closes. Closing first could lose the last report to a reset.</summary>
    public async Task DrainAsync(CancellationToken stop)
    {
        using var idle = CancellationTokenSource.CreateLinkedTokenSource(stop);
        do idle.CancelAfter(10 * IdleTimeout);
        while (await _socket.ReceiveAsync(idle.Token) is not null);
    }

    private async Task<(WebSocketMessageType Type, ReadOnlyMemory<byte> Bytes)> ReceiveAsync(CancellationToken stop) =>
        await _socket.ReceiveAsync(stop) ?? throw new WebSocketException("the peer closed the session");
}

/// <summary>An agent's progress. The last report has a digest or an error.</summary>
/// <param name="Loss">The first owner or attribute that an import could not set, as a phrase after "cannot".</param>
/// <param name="Missed">What an export has missed because it changed meanwhile, as a clause.</param>
/// <param name="HasMissedPause">Whether an export has missed its pause, which the agent will not retry soon.</param>
internal sealed record TransferReport(long DoneBytes, long TotalBytes, string? Digest = null, string? Error = null,
    string? Loss = null, string? Missed = null, bool HasMissedPause = false);

/// <summary>The error in an agent's report, as opposed to one of the archive's stream.</summary>
internal sealed class TransferException(string message) : IOException(message);

[JsonSerializable(typeof(TransferReport))]
internal sealed partial class TransferJson : JsonSerializerContext;
