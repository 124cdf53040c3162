using System.Globalization;
using System.Net.WebSockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Streams;

/// <summary>Relays the streams of an exec or attach session to and from the API server.</summary>
internal sealed class ExecSession(WebSocket socket, TimeProvider time)
{
    private const int PartSizeBytes = 32 * 1024;

    // A resize message is only a few bytes of JSON.
    private const int ResizeSizeMaxBytes = 1024;

    // How long to wait for more output after the exit. A background process can hold the output open indefinitely.
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromMilliseconds(500);

    private readonly SemaphoreSlim _sending = new(1, 1);

    /// <summary>
    /// Completes when the exit status has been sent or the API server disconnects, then closes the process's streams.
    /// </summary>
    /// <param name="start">Starts the process or attaches to it.</param>
    /// <param name="hasInput">If false, stdin is closed immediately.</param>
    public async Task RunAsync(Func<AttachedProcess> start, bool hasInput, CancellationToken cancellationToken)
    {
        AttachedProcess process;
        try
        {
            process = start();
        }
        catch (Exception exception) when (exception is IOException or SpawnException or UnauthorizedAccessException)
        {
            await SendStatusAsync(Failure(exception.Message), cancellationToken);
            return;
        }

        using (process)
        using (var closing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken))
        {
            if (!hasInput && !process.HasTerminal) process.Stdin?.Dispose();
            var receiving = ReceiveInputAsync(process, closing);
            try
            {
                List<Task> outputs =
                    [SendOutputAsync(PodSession.Output, process.Stdout, process.Exited, closing.Token)];
                if (process.Stderr is { } errors)
                {
                    outputs.Add(SendOutputAsync(PodSession.Errors, errors, process.Exited, closing.Token));
                }

                await Task.WhenAll(outputs);
                JsonObject status;
                try
                {
                    status = ExitStatus(await process.Exited.WaitAsync(closing.Token));
                }
                catch (IOException notStarted)
                {
                    status = Failure(notStarted.Message);
                }

                await SendStatusAsync(status, closing.Token);
            }
            finally
            {
                // The API server closes its side after it has read everything.
                closing.CancelAfter(TimeSpan.FromSeconds(30));
                await receiving;
            }
        }
    }

    private static JsonObject ExitStatus(int exitCode) => exitCode == 0
        ? new() { ["metadata"] = new JsonObject(), ["status"] = "Success" }
        : new()
        {
            ["metadata"] = new JsonObject(),
            ["status"] = "Failure",
            ["message"] = $"command terminated with non-zero exit code: exit status {exitCode}",
            ["reason"] = "NonZeroExitCode",
            ["details"] = new JsonObject
            {
                ["causes"] = new JsonArray(new JsonObject
                {
                    ["reason"] = "ExitCode",
                    ["message"] = exitCode.ToString(CultureInfo.InvariantCulture),
                }),
            },
        };

    private static JsonObject Failure(string message) => new()
    {
        ["metadata"] = new JsonObject(),
        ["status"] = "Failure",
        ["message"] = $"error executing command in container: {message}",
        ["reason"] = "InternalError",
        ["code"] = 500,
    };

    private async Task SendStatusAsync(JsonObject status, CancellationToken cancellationToken)
    {
        await SendAsync((byte[])[PodSession.Status, .. JsonBytes.Of(status)], cancellationToken);
        await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, cancellationToken);
    }

    /// <summary>Forwards an output stream until EOF.</summary>
    private async Task SendOutputAsync(
        byte channel, DescriptorStream output, Task ended, CancellationToken cancellationToken)
    {
        var buffer = new byte[1 + PartSizeBytes];
        buffer[0] = channel;
        while (true)
        {
            var count = await ReadOutputAsync(output, buffer.AsMemory(1), ended, cancellationToken);
            if (count == 0) return;
            await SendAsync(buffer.AsMemory(0, 1 + count), cancellationToken);
        }
    }

    /// <returns>0 at EOF, or if the output is still empty <see cref="DrainTimeout"/> after the exit.</returns>
    private async Task<int> ReadOutputAsync(
        DescriptorStream output, Memory<byte> buffer, Task ended, CancellationToken cancellationToken)
    {
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var reading = output.ReadAsync(buffer, waiting.Token).AsTask();
        if (await Task.WhenAny(reading, ended) == reading) return await reading;

        await Task.WhenAny(reading, Task.Delay(DrainTimeout, time, waiting.Token));
        await waiting.CancelAsync();
        try
        {
            return await reading;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // After a stall of the agent, the timer can fire before the read sees data that has long been there.
            return output.IsReadable ? await output.ReadAsync(buffer, cancellationToken) : 0;
        }
    }

    /// <summary>Forwards input until the API server closes the session, then cancels the other streams.</summary>
    private async Task ReceiveInputAsync(AttachedProcess process, CancellationTokenSource closing)
    {
        var buffer = new byte[PartSizeBytes];
        var resize = new MemoryStream();
        try
        {
            byte channel = 0;
            for (var isNew = true; ;)
            {
                var part = await socket.ReceiveAsync(buffer.AsMemory(), closing.Token);
                if (part.MessageType == WebSocketMessageType.Close) break;
                var content = buffer.AsMemory(0, part.Count);
                if (isNew && part.Count > 0)
                {
                    channel = buffer[0];
                    content = content[1..];
                }

                isNew = part.EndOfMessage;
                if (channel == PodSession.End) process.Detach?.Invoke();
                if (process.Stdin is null) continue;
                if (channel == PodSession.Input) await process.Stdin.WriteAsync(content, closing.Token);
                else if (channel == PodSession.End && !process.HasTerminal) process.Stdin.Dispose();
                else if (channel == PodSession.Resize && resize.Length < ResizeSizeMaxBytes)
                {
                    resize.Write(content.Span);
                    if (!isNew) continue;
                    Resize(process, resize.ToArray());
                    resize.SetLength(0);
                }
            }
        }
        catch (Exception exception) when (exception is WebSocketException or OperationCanceledException)
        {
            // The API server disconnected, or the agent is shutting down.
        }

        await closing.CancelAsync();
    }

    private static void Resize(AttachedProcess process, byte[] message)
    {
        if (!process.HasTerminal) return;
        try
        {
            if (JsonSerializer.Deserialize(message, PodSessionJson.Default.TerminalSize) is { } size)
            {
                process.Resize(size);
            }
        }
        catch (Exception exception) when (exception is JsonException or ObjectDisposedException)
        {
            // Keep the current size.
            return;
        }
    }

    private async Task SendAsync(ReadOnlyMemory<byte> message, CancellationToken cancellationToken)
    {
        await _sending.WaitAsync(cancellationToken);
        try
        {
            await socket.SendAsync(message, WebSocketMessageType.Binary, endOfMessage: true, cancellationToken);
        }
        finally
        {
            _sending.Release();
        }
    }
}
