using System.Globalization;
using System.Net.WebSockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Runtimes;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Sessions;

/// <summary>Relays the streams of an exec or attach session to and from the API server.</summary>
internal sealed class ProgramSession(WebSocket socket, TimeProvider time)
{
    private const int PartSizeBytes = 32 * 1024;

    // A resize message is only a few bytes of JSON.
    private const int ResizeSizeMaxBytes = 1024;

    // How long to wait for more output after the exit. A background process can hold the output open indefinitely.
    private static readonly TimeSpan SilencePatience = TimeSpan.FromMilliseconds(500);

    private readonly SemaphoreSlim _sending = new(1, 1);

    /// <summary>
    /// Completes when the exit status has been sent or the API server disconnects, then closes the process's streams.
    /// </summary>
    /// <param name="start">Starts the process or attaches to it.</param>
    /// <param name="hasInput">If false, stdin is closed immediately.</param>
    public async Task RunAsync(Func<JoinedProgram> start, bool hasInput, CancellationToken cancellationToken)
    {
        JoinedProgram program;
        try
        {
            program = start();
        }
        catch (Exception exception) when (exception is IOException or SpawnException or UnauthorizedAccessException)
        {
            await EndAsync(Failure(exception.Message), cancellationToken);
            return;
        }

        using (program)
        using (var leaving = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken))
        {
            if (!hasInput && !program.HasTerminal) program.Input?.Dispose();
            var taking = TakeAsync(program, leaving);
            try
            {
                List<Task> giving = [GiveAsync(PodSession.Output, program.Output, program.Ended, leaving.Token)];
                if (program.Errors is { } errors)
                {
                    giving.Add(GiveAsync(PodSession.Errors, errors, program.Ended, leaving.Token));
                }

                await Task.WhenAll(giving);
                JsonObject status;
                try
                {
                    status = Ended(await program.Ended.WaitAsync(leaving.Token));
                }
                catch (IOException notStarted)
                {
                    status = Failure(notStarted.Message);
                }

                await EndAsync(status, leaving.Token);
            }
            finally
            {
                // The API server closes its side after it has read everything.
                leaving.CancelAfter(TimeSpan.FromSeconds(30));
                await taking;
            }
        }
    }

    private static JsonObject Ended(int exitCode) => exitCode == 0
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

    private async Task EndAsync(JsonObject status, CancellationToken cancellationToken)
    {
        await SendAsync((byte[])[PodSession.Status, .. JsonSerializer.SerializeToUtf8Bytes(status)], cancellationToken);
        await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, cancellationToken);
    }

    /// <summary>Forwards an output stream until EOF.</summary>
    private async Task GiveAsync(
        byte channel, DescriptorStream output, Task ended, CancellationToken cancellationToken)
    {
        var buffer = new byte[1 + PartSizeBytes];
        buffer[0] = channel;
        while (true)
        {
            var reading = output.ReadAsync(buffer.AsMemory(1), cancellationToken).AsTask();
            if (!reading.IsCompleted && await Task.WhenAny(reading, ended) == ended
                && await Task.WhenAny(reading, Task.Delay(SilencePatience, time, cancellationToken)) != reading)
            {
                return;
            }

            var count = await reading;
            if (count == 0) return;
            await SendAsync(buffer.AsMemory(0, 1 + count), cancellationToken);
        }
    }

    /// <summary>Forwards input until the API server closes the session, then cancels the other streams.</summary>
    private async Task TakeAsync(JoinedProgram program, CancellationTokenSource leaving)
    {
        var buffer = new byte[PartSizeBytes];
        var resize = new MemoryStream();
        try
        {
            byte channel = 0;
            for (var isNew = true; ;)
            {
                var part = await socket.ReceiveAsync(buffer.AsMemory(), leaving.Token);
                if (part.MessageType == WebSocketMessageType.Close) break;
                var content = buffer.AsMemory(0, part.Count);
                if (isNew && part.Count > 0)
                {
                    channel = buffer[0];
                    content = content[1..];
                }

                isNew = part.EndOfMessage;
                if (program.Input is null) continue;
                if (channel == PodSession.Input) await program.Input.WriteAsync(content, leaving.Token);
                else if (channel == PodSession.End && !program.HasTerminal) program.Input.Dispose();
                else if (channel == PodSession.Resize && resize.Length < ResizeSizeMaxBytes)
                {
                    resize.Write(content.Span);
                    if (!isNew) continue;
                    Resize(program, resize.ToArray());
                    resize.SetLength(0);
                }
            }
        }
        catch (Exception exception) when (exception is WebSocketException or OperationCanceledException)
        {
            // The API server disconnected, or the agent is shutting down.
        }

        await leaving.CancelAsync();
    }

    private static void Resize(JoinedProgram program, byte[] message)
    {
        if (!program.HasTerminal) return;
        try
        {
            if (JsonSerializer.Deserialize(message, PodSessionJson.Default.TerminalSize) is { } size)
            {
                program.Resize(size);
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
