using System.Globalization;
using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading.Channels;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Http;

namespace ControlPlane.Agent.Runtimes.Cri;

/// <summary>
/// Relays the streams of an exec or attach session between pipes and containerd. Uses SPDY, because the WebSocket
/// protocol of containerd 1 cannot close stdin, which <c>kubectl cp</c> needs.
/// </summary>
internal sealed class CriSession
{
    // Stream IDs. A session has either stderr or resize, never both.
    private const int Status = 1, Stdout = 3, Stderr = 5, ResizeStream = 5, Stdin = 7;

    private static readonly HttpMessageInvoker Http =
        new(HttpHandlers.Create(ClientTls.TrustingSystemRoots(), ProxyPolicy.Direct));

    private readonly CancellationTokenSource _ending = new();

    // Outgoing frames. The bound applies backpressure if the process does not read its stdin.
    private readonly Channel<byte[]> _frames = Channel.CreateBounded<byte[]>(16);
    private readonly Dictionary<int, DescriptorStream> _pipes = [];

    /// <param name="open">Requests the session's streaming URL from containerd.</param>
    public static AttachedProcess Open(Func<CancellationToken, Task<CriName>> open, bool hasInput, bool hasTerminal)
    {
        var session = new CriSession();
        return new(hasInput ? session.AddPipe(Stdin) : null, session.AddPipe(Stdout),
            hasTerminal ? null : session.AddPipe(Stderr), hasTerminal, session.RunAsync(open, hasTerminal),
            session._ending.Cancel)
        {
            Resize = size => session._frames.Writer.TryWrite(
                Data(ResizeStream, JsonSerializer.SerializeToUtf8Bytes(size, PodSessionJson.Default.TerminalSize))),
            CloseTransport = session._ending.Cancel,
        };
    }

    /// <returns>The caller's end of the pipe.</returns>
    private DescriptorStream AddPipe(int stream)
    {
        var (reader, writer) = DescriptorStream.Pipe();
        _pipes[stream] = new(stream == Stdin ? reader : writer);
        return new(stream == Stdin ? writer : reader);
    }

    private async Task<int> RunAsync(Func<CancellationToken, Task<CriName>> open, bool hasTerminal)
    {
        var sending = Task.CompletedTask;
        try
        {
            using var response = await UpgradeAsync((await open(_ending.Token)).Text);
            await using var connection = await response.Content.ReadAsStreamAsync(_ending.Token);
            List<string> types = ["error", "stdout", hasTerminal ? "resize" : "stderr"];
            if (_pipes.ContainsKey(Stdin)) types.Add("stdin");
            foreach (var (index, type) in types.Index())
            {
                await connection.WriteAsync(SpdyFrame.Open((2 * index) + 1, type), _ending.Token);
            }

            // Start sending only after all streams are accepted, since containerd drops earlier data.
            return await ReceiveAsync(
                connection, types.Count, () => sending = Task.WhenAll(SendAsync(connection), ReadInputAsync()));
        }
        catch (OperationCanceledException)
        {
            return 128 + Native.SigKill;
        }
        catch (Exception broken) when (broken is HttpRequestException or JsonException)
        {
            throw new IOException($"the containerd streaming session failed: {broken.Message}", broken);
        }
        finally
        {
            await _ending.CancelAsync();
            await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (var pipe in _pipes.Values) pipe.Dispose();
        }
    }

    private async Task<HttpResponseMessage> UpgradeAsync(string url)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, url);
        request.Headers.Connection.Add("Upgrade");
        request.Headers.Upgrade.Add(new("SPDY", "3.1"));
        request.Headers.Add("X-Stream-Protocol-Version", "v4.channel.k8s.io");
        var response = await Http.SendAsync(request, _ending.Token);
        if (response.StatusCode == HttpStatusCode.SwitchingProtocols) return response;
        using (response) throw new IOException(
            $"containerd: {await response.Content.ReadAsStringAsync(_ending.Token)}");
    }

    /// <returns>The process's exit code.</returns>
    private async Task<int> ReceiveAsync(Stream connection, int unacceptedCount, Action accepted)
    {
        var head = new byte[SpdyFrame.HeadSizeBytes];
        while (true)
        {
            await connection.ReadExactlyAsync(head, _ending.Token);
            var frame = SpdyFrame.Read(head) ?? throw new IOException("containerd sent an invalid SPDY/3 frame");
            var content = new byte[frame.Length];
            await connection.ReadExactlyAsync(content, _ending.Token);
            if (frame.Kind == SpdyFrameKind.Reply && --unacceptedCount == 0) accepted();
            if (frame.Kind != SpdyFrameKind.Data || frame.Length == 0) continue;
            if (frame.StreamId == Status) return ExitCodeOf(JsonNode.Parse(content));
            if (_pipes.TryGetValue(frame.StreamId, out var pipe)) await pipe.WriteAsync(content, _ending.Token);
        }
    }

    private async Task SendAsync(Stream connection)
    {
        await foreach (var frame in _frames.Reader.ReadAllAsync(_ending.Token))
        {
            await connection.WriteAsync(frame, _ending.Token);
        }
    }

    private async Task ReadInputAsync()
    {
        if (!_pipes.TryGetValue(Stdin, out var pipe)) return;
        var buffer = new byte[SpdyFrame.DataSizeMaxBytes];
        for (var count = 1; count > 0;)
        {
            count = await pipe.ReadAsync(buffer, _ending.Token);
            await _frames.Writer.WriteAsync(Data(Stdin, buffer.AsSpan(0, count)), _ending.Token);
        }
    }

    /// <param name="content">Empty to close the stream.</param>
    private static byte[] Data(int stream, ReadOnlySpan<byte> content)
    {
        byte[] frame = [.. new byte[SpdyFrame.HeadSizeBytes], .. content];
        SpdyFrame.WriteDataHead(frame, stream, content.Length, isLast: content.IsEmpty);
        return frame;
    }

    private static int ExitCodeOf(JsonNode? status)
    {
        if (status.Text("status") == "Success") return 0;
        var code = status.Items("details", "causes").FirstOrDefault(cause => cause.Text("reason") == "ExitCode")
            ?? throw new IOException(status.Text("message"));
        return int.Parse(code.Text("message"), CultureInfo.InvariantCulture);
    }
}
