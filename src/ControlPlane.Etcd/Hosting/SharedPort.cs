using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace ControlPlane.Etcd.Hosting;

/// <summary>
/// Serves gRPC and HTTP/1.1 on one plaintext port. Kestrel fixes such a port's protocol before the first byte, so
/// connections that start with the HTTP/2 preface are handed off to an internal HTTP/2 endpoint.
/// </summary>
/// <remarks>The connection itself is handed off, so no bytes are copied after the preface check.</remarks>
/// <param name="time">Used to time out connections that send nothing.</param>
internal sealed class SharedPort(TimeProvider time) : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    // Clients send first and immediately, so this allows for a very slow link.
    private static readonly TimeSpan PrefaceTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The internal endpoint that receives HTTP/2 connections.</summary>
    public static readonly EndPoint Http2 = new HandoffEndPoint();

    // More than can accumulate between an accept and the listener's next read.
    private readonly Channel<HandedOffConnection> _handedOff = Channel.CreateBounded<HandedOffConnection>(1024);

    // The connection preface of HTTP/2 with prior knowledge (RFC 9113 §3.4).
    private static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    public bool CanBind(EndPoint endpoint) => ReferenceEquals(endpoint, Http2);

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new(new Listener(endpoint, _handedOff));

    /// <summary>The connection middleware for the public port, which dispatches by protocol.</summary>
    public ConnectionDelegate Dispatch(ConnectionDelegate next) => async connection =>
    {
        bool isHttp2;
        using (var timeout = new CancellationTokenSource(PrefaceTimeout, time))
        using (var ending = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token,
            connection.ConnectionClosed))
        {
            try
            {
                isHttp2 = await OpensAsHttp2Async(connection, ending.Token);
            }
            catch (OperationCanceledException) when (ending.IsCancellationRequested)
            {
                connection.Abort(
                    new ConnectionAbortedException(
                        $"the client sent no request within {PrefaceTimeout.TotalSeconds} s"));
                return;
            }
        }

        if (!isHttp2)
        {
            await next(connection);
            return;
        }

        var handedOff = new HandedOffConnection(connection);
        if (_handedOff.Writer.TryWrite(handedOff)) await handedOff.Ended;
    };

    /// <summary>
    /// The connection middleware for a TLS endpoint. ALPN has selected the protocol, so it only adds the authority
    /// filter.
    /// </summary>
    public static ConnectionDelegate Filter(ConnectionDelegate next) => connection =>
    {
        var protocol = connection.Features.Get<ITlsApplicationProtocolFeature>()?.ApplicationProtocol ?? default;
        var isHttp2 = protocol.Span.SequenceEqual("h2"u8);
        if (isHttp2) connection.Transport = AuthorityFilter.Wrap(connection.Transport);
        return next(connection);
    };

    private static async ValueTask<bool> OpensAsHttp2Async(ConnectionContext connection, CancellationToken ending)
    {
        var input = connection.Transport.Input;
        while (true)
        {
            var read = await input.ReadAsync(ending);
            var seen = read.Buffer.Length >= Preface.Length ? Preface.Length : (int)read.Buffer.Length;
            var isMatch = MatchesPreface(read.Buffer.Slice(0, seen));
            var isDecided = !isMatch || seen == Preface.Length || read.IsCompleted;
            // Peek without consuming, because Kestrel reads these bytes again.
            input.AdvanceTo(read.Buffer.Start, isDecided ? read.Buffer.Start : read.Buffer.End);
            if (isDecided) return isMatch && seen == Preface.Length;
        }
    }

    private static bool MatchesPreface(ReadOnlySequence<byte> opening)
    {
        Span<byte> bytes = stackalloc byte[Preface.Length];
        opening.CopyTo(bytes);
        return Preface.StartsWith(bytes[..(int)opening.Length]);
    }

    private sealed class HandoffEndPoint : EndPoint
    {
        public override string ToString() => "shared-port";
    }

    private sealed class Listener(EndPoint endpoint, Channel<HandedOffConnection> handedOff) : IConnectionListener
    {
        public EndPoint EndPoint => endpoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            try
            {
                return await handedOff.Reader.ReadAsync(cancellationToken);
            }
            catch (Exception closed) when (closed is ChannelClosedException or OperationCanceledException)
            {
                return null;
            }
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            handedOff.Writer.TryComplete();
            return default;
        }

        public ValueTask DisposeAsync() => UnbindAsync();
    }

    /// <summary>
    /// A connection handed off to the HTTP/2 endpoint. The original endpoint closes it after it is disposed here.
    /// </summary>
    private sealed class HandedOffConnection(ConnectionContext connection) : ConnectionContext
    {
        private readonly IDuplexPipe _transport = AuthorityFilter.Wrap(connection.Transport);
        private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task Ended => _ended.Task;

        public override string ConnectionId
        {
            get => connection.ConnectionId;
            set => connection.ConnectionId = value;
        }

        public override IFeatureCollection Features => connection.Features;

        public override IDictionary<object, object?> Items
        {
            get => connection.Items;
            set => connection.Items = value;
        }

        public override IDuplexPipe Transport
        {
            get => _transport;
            set => throw new NotSupportedException("only Kestrel uses this transport");
        }

        public override CancellationToken ConnectionClosed
        {
            get => connection.ConnectionClosed;
            set => connection.ConnectionClosed = value;
        }

        public override EndPoint? LocalEndPoint
        {
            get => connection.LocalEndPoint;
            set => connection.LocalEndPoint = value;
        }

        public override EndPoint? RemoteEndPoint
        {
            get => connection.RemoteEndPoint;
            set => connection.RemoteEndPoint = value;
        }

        public override void Abort(ConnectionAbortedException abortReason) => connection.Abort(abortReason);

        public override ValueTask DisposeAsync()
        {
            _ended.TrySetResult();
            return default;
        }
    }
}
