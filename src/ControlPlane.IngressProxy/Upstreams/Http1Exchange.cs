using System.Buffers;
using System.Globalization;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>One request to a pod over HTTP/1.1. The response is relayed while the body is still being sent.</summary>
/// <param name="onSilent">See <see cref="SilenceWatch"/>.</param>
/// <param name="onInputClosed">Called on another thread, if the client sends a FIN before the pod responds.</param>
internal sealed class Http1Exchange(HttpContext context, ProxiedRequest request, UpstreamConnection pod,
    Func<bool> onSilent, Action<HttpContext, ProxiedRequest> onInputClosed, TimeProvider time) : IDisposable
{
    private const int BufferSizeBytes = 32 * 1024, ChunkHeaderSizeBytes = 8;

    // A pod may ignore Expect. Clients wait about as long before they send the body anyway.
    private static readonly TimeSpan ContinueTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LingerTimeout = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _stop = new(ProxyLimits.IdleTimeout, time);
    private CancellationTokenRegistration _halfClose;
    private TaskCompletionSource? _continue;
    private Exception? _uploadError;
    private bool _isRequestSent, _isAbandoned;

    /// <summary>Whether the pod has sent at least one byte.</summary>
    public bool HasResponse { get; private set; }

    /// <summary>The head of the final response, or null before it has arrived.</summary>
    public PodResponse? Response { get; private set; }

    /// <returns>Whether the connection can carry another request.</returns>
    /// <exception cref="BadHttpRequestException">The client's body is malformed or incomplete.</exception>
    /// <exception cref="OperationCanceledException">The client is gone, or nothing moved for too long.</exception>
    /// <exception cref="InvalidDataException">The response is malformed.</exception>
    /// <exception cref="IOException">The pod closed the connection too early.</exception>
    /// <exception cref="SocketException">The pod reset the connection.</exception>
    public async Task<bool> RunAsync()
    {
        using var aborted = context.RequestAborted.UnsafeRegister(
            static stop => ((CancellationTokenSource)stop!).Cancel(), _stop);
        var upload = SendRequestAsync();
        bool keepsAlive;
        try
        {
            var response = Response = await ReadFinalHeadAsync();
            if (response.Status == 101)
            {
                await upload;
                await TunnelAsync(response);
                return false;
            }

            keepsAlive = await RelayAsync(response);
            if (!upload.IsCompleted)
            {
                // A pod that has accepted the request may still be reading its body.
                await context.Response.CompleteAsync();
                if (response.Status < 300 && _continue?.Task.IsCompleted != false) await upload;
            }
        }
        catch (OperationCanceledException) when (_uploadError is not null)
        {
            if (_uploadError is BadHttpRequestException { StatusCode: 413 } tooLarge) throw tooLarge;
            throw new BadHttpRequestException("the request body is malformed or incomplete", _uploadError);
        }
        finally
        {
            if (!upload.IsCompleted) await StopUploadAsync(upload);
            await _halfClose.DisposeAsync();
        }

        return keepsAlive && _isRequestSent && !_isAbandoned && !request.InputClosed.IsCancellationRequested;
    }

    public void Dispose() => _stop.Dispose();

    private bool IsExtendedConnect => request.Upgrade is not null && HttpMethods.IsConnect(context.Request.Method);

    // Kestrel discards the rest of the body, so that no reset overtakes the response, but not after a canceled read.
    private async Task StopUploadAsync(Task upload)
    {
        _isAbandoned = true;
        pod.Dispose();
        if (_continue?.Task.IsCompleted != false)
        {
            await upload.WaitAsync(LingerTimeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await _stop.CancelAsync();
        await upload;
    }

    private ReadOnlyMemory<byte> EncodeHead()
    {
        var head = new HeadWriter();
        head.Append(IsExtendedConnect ? "GET" : context.Request.Method);
        head.Append(" "u8);
        head.Append(request.Target);
        head.Append(" HTTP/1.1\r\n"u8);
        foreach (var (name, value) in request.Headers) head.AppendHeader(name, value);
        if (request.IsChunked) head.AppendHeader("Transfer-Encoding", "chunked");
        if (request.Upgrade is { } protocols)
        {
            head.AppendHeader("Upgrade", protocols);
            head.AppendHeader("Connection", "Upgrade");
        }

        if (IsExtendedConnect)
        {
            head.AppendHeader("Sec-WebSocket-Key", Convert.ToBase64String(RandomNumberGenerator.GetBytes(16)));
        }

        head.Append("\r\n"u8);
        return head.Bytes;
    }

    // Never throws: a pod that stops reading may still respond.
    private async Task SendRequestAsync()
    {
        var hasBody = request.HasBody && request.Upgrade is null;
        if (hasBody && request.Headers.HasElement("Expect", "100-continue")) _continue = new();
        try
        {
            if (!await pod.TrySendAsync(EncodeHead(), _stop.Token)) return;
            if (_continue is not null)
            {
                // Kestrel sends its own 100 when the body is first read.
                await _continue.Task.WaitAsync(ContinueTimeout, time, _stop.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                _stop.Token.ThrowIfCancellationRequested();
                _continue.TrySetResult();
            }

            if (hasBody && !await SendAsync(context.Request.Body, request.IsChunked)) return;
            _isRequestSent = true;

            if (request.Upgrade is not null) return;
            _halfClose = request.InputClosed.UnsafeRegister(
                static exchange => ((Http1Exchange)exchange!).OnInputClosed(), this);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            if (_stop.IsCancellationRequested) return;
            _uploadError = error;
            await _stop.CancelAsync();
        }
    }

    // A client that has left looks like one that has only closed its sending side, so the pod may still respond.
    private void OnInputClosed()
    {
        if (!HasResponse) onInputClosed(context, request);
        pod.CloseOutput();
    }

    /// <returns>False if the pod closed the connection first.</returns>
    private async Task<bool> SendAsync(Stream source, bool isChunked)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(BufferSizeBytes);
        try
        {
            while (true)
            {
                var free = buffer.AsMemory(ChunkHeaderSizeBytes..^2);
                var count = await (request.BodyStart?.Content ?? source).ReadAsync(free, _stop.Token);
                if (count == 0 && request.BodyStart is not null)
                {
                    request.ReleaseBodyStart();
                    continue;
                }

                var start = ChunkHeaderSizeBytes;
                var end = ChunkHeaderSizeBytes + count;
                if (isChunked)
                {
                    var size = string.Create(CultureInfo.InvariantCulture, $"{count:x}\r\n");
                    start -= Encoding.ASCII.GetBytes(size, buffer.AsSpan(start - size.Length));
                    end += Encoding.ASCII.GetBytes("\r\n", buffer.AsSpan(end));
                }

                if (!await pod.TrySendAsync(buffer.AsMemory(start..end), _stop.Token)) return false;
                if (count == 0) return true;
                _stop.CancelAfter(ProxyLimits.IdleTimeout);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    // Kestrel cannot send other interim responses than 100.
    private async ValueTask<PodResponse> ReadFinalHeadAsync()
    {
        var watch = new SilenceWatch(() => pod.Socket, onSilent, time);
        using (watch) HasResponse = await pod.WaitAsync(_stop.Token);
        if (watch.HasAborted) throw new IOException("the pod's host does not acknowledge the request");
        while (true)
        {
            var response = await PodResponse.ReadAsync(pod, context.Request.Method, _stop.Token);
            _stop.CancelAfter(ProxyLimits.IdleTimeout);
            if (response.Status is >= 200 or 101) return response;
            if (response.Status == 100) _continue?.TrySetResult();
        }
    }

    /// <returns>Whether the pod keeps the connection open.</returns>
    private async ValueTask<bool> RelayAsync(PodResponse response)
    {
        if (IsExtendedConnect && response.Status < 300)
        {
            throw new InvalidDataException($"the pod responded to a WebSocket request with {response.Status}");
        }

        response.CopyTo(context);
        if (response.Length == 0) return response.KeepsAlive;
        await context.Response.StartAsync(_stop.Token);
        var client = context.Response.BodyWriter;
        if (!response.IsChunked)
        {
            await CopyAsync(client, response.Length);
            await client.FlushAsync(_stop.Token);
            return response.KeepsAlive && response.Length is not null;
        }

        while (SizeOfChunk(await ReadLineAsync()) is > 0 and var size)
        {
            await CopyAsync(client, size);
            if (await ReadLineAsync() != "") throw new InvalidDataException("a chunk is longer than its size");
        }

        foreach (var (name, value) in await pod.ReadHeadersAsync(_stop.Token))
        {
            var isAllowed = !HeaderList.IsHopByHop(name) && !value.AsSpan().ContainsAnyExceptInRange(' ', '~');
            if (isAllowed && context.Response.SupportsTrailers()) context.Response.AppendTrailer(name, value);
        }

        return response.KeepsAlive;

        async ValueTask<string> ReadLineAsync()
        {
            await WaitAsync(client);
            return await pod.ReadLineAsync(_stop.Token);
        }
    }

    private static long SizeOfChunk(string line) => long.TryParse(line.Split(';')[0].AsSpan().Trim(" \t"),
        NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var size) && size >= 0
        ? size : throw new InvalidDataException("a chunk of the response has an invalid size");

    /// <param name="length">The number of bytes, or null for all until the pod closes the connection.</param>
    private async ValueTask CopyAsync(PipeWriter client, long? length)
    {
        for (var left = length ?? long.MaxValue; left > 0;)
        {
            if (!await WaitAsync(client))
            {
                if (length is null) return;
                throw new IOException("the pod closed the connection in the middle of its response");
            }

            var bytes = pod.Dequeue(left);
            client.Write(bytes);
            left -= bytes.Length;
        }
    }

    // Flushes before it waits for the pod, so that nothing is held back and a slow client slows the pod.
    private async ValueTask<bool> WaitAsync(PipeWriter client)
    {
        if (pod.HasBufferedBytes && !(client.CanGetUnflushedBytes && client.UnflushedBytes > BufferSizeBytes))
        {
            return true;
        }

        if ((await client.FlushAsync(_stop.Token)).IsCompleted) throw new ConnectionAbortedException();
        _stop.CancelAfter(ProxyLimits.IdleTimeout);
        return await pod.WaitAsync(_stop.Token);
    }

    private async Task TunnelAsync(PodResponse response)
    {
        if (request.Upgrade is null) throw new InvalidDataException("the pod switched protocols without being asked");
        Stream client;
        if (IsExtendedConnect)
        {
            response.Headers.Remove("Sec-WebSocket-Accept");
            (response with { Status = 200 }).CopyTo(context);
            client = await context.Features.Get<IHttpExtendedConnectFeature>()!.AcceptAsync();
        }
        else
        {
            if (response.Upgrade is { } protocol) response.Headers.Add(("Upgrade", protocol));
            response.CopyTo(context);
            client = await context.Features.Get<IHttpUpgradeFeature>()!.UpgradeAsync();
        }

        var upload = UploadAsync();
        var output = PipeWriter.Create(client, new(leaveOpen: true));
        try
        {
            await CopyAsync(output, null);
        }
        finally
        {
            await _stop.CancelAsync();
            await upload;
            await output.CompleteAsync(new OperationCanceledException());
        }

        async Task UploadAsync()
        {
            try
            {
                if (await SendAsync(client, isChunked: false)) pod.CloseOutput();
            }
            catch (Exception error) when (error is IOException or OperationCanceledException)
            {
                await _stop.CancelAsync();
            }
        }
    }
}
