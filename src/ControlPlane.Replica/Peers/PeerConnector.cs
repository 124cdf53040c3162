using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Raft;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Messages;
using ControlPlane.Wal.Members;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Peers;

/// <summary>Opens and accepts peer connections: TCP, optional TLS, and the handshake.</summary>
/// <param name="self">This member. Its cluster and member IDs are empty while it joins.</param>
/// <param name="own">This member's name, disk ID and version level.</param>
/// <param name="address">This member's peer address. Empty if none is configured.</param>
/// <param name="allowList">Decides which members may connect. Null if this member has no identity yet.</param>
internal sealed class PeerConnector(
    MemberIdentity self, PeerInfo own, string address, PeerTls? tls, PeerAllowList? allowList)
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";

    private const string RotationRemedy = "If a server was down while the CA was rotated, copy pki/keyring.json and "
        + "the encryption key file to it from another server, and restart it";

    /// <summary>The response to every handshake if there is no allow list.</summary>
    public HelloResponse? Rejection { get; init; }

    /// <exception cref="RejectedException">The peer rejected this member. The message has the reason.</exception>
    /// <exception cref="IOException">The peer is unreachable.</exception>
    public async Task<Stream> ConnectAsync(
        string target, ReplicaId peer, ConnectionKind kind, CancellationToken cancellationToken)
    {
        var (host, port) = PeerAddress.SplitAddress(target);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        Stream? stream = null;
        var isSecured = false;
        try
        {
            socket.NoDelay = true;
            TcpKeepAlive.EnableWithUserTimeout(socket);
            await socket.ConnectAsync(host, port, cancellationToken);
            stream = StreamOf(socket);
            if (tls is not null) await SecureAsync((PeerStream)stream, host, tls, cancellationToken);
            isSecured = tls is not null;
            await Frame.WriteAsync(
                stream,
                new Hello(
                    Hello.CurrentVersion, self.ClusterId, new ReplicaId(self.MemberId), peer, kind, own,
                    address).Encode(),
                cancellationToken);
            await stream.FlushAsync(cancellationToken);
            var response = await Frame.ReadAsync(stream, cancellationToken)
                ?? throw new IOException($"{target} closed the connection without a response");
            var handshake = HelloResponse.Decode(response);
            if (handshake.Rejection != ConnectionRejection.None) throw new RejectedException(target, handshake);
            return stream;
        }
        catch (Exception exception) when (exception is SocketException or AuthenticationException
            or InvalidDataException or IOException)
        {
            if (stream is not null) await stream.DisposeAsync();
            socket.Dispose();

            // With TLS 1.3, a peer rejects this server's certificate by closing the connection after the handshake.
            if (exception is AuthenticationException || isSecured && exception is IOException and not RejectedException)
            {
                var cause = exception.GetBaseException().Message.TrimEnd('.');
                throw new IOException($"connect to {target}: {cause}. {RotationRemedy}", exception);
            }

            throw exception as IOException ?? new IOException($"connect to {target}: {exception.Message}", exception);
        }
        catch
        {
            if (stream is not null) await stream.DisposeAsync();
            socket.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Performs the handshake on an incoming connection. Returns null if the connection was rejected or needs no
    /// further handling.
    /// </summary>
    public async Task<(Stream Stream, Hello Hello)?> AcceptAsync(
        Socket socket, ILogger logger, CancellationToken cancellationToken)
    {
        var stream = StreamOf(socket);
        try
        {
            if (tls is not null) await SecureAsync((PeerStream)stream, tls, cancellationToken);
            var first = await Frame.ReadAsync(stream, cancellationToken);
            if (first is null)
            {
                await stream.DisposeAsync();
                return null;
            }

            var hello = Hello.Decode(first);
            var handshake = allowList?.Authorize(hello) ?? Rejection!;
            await Frame.WriteAsync(stream, handshake.Encode(), cancellationToken);
            if (handshake.Rejection == ConnectionRejection.None && allowList?.FindJoinResponse(hello) is { } response
                && hello.Kind == ConnectionKind.Join)
            {
                await Frame.WriteAsync(stream, response.Encode(), cancellationToken);
            }

            await stream.FlushAsync(cancellationToken);
            if (handshake.Rejection == ConnectionRejection.None && hello.Kind != ConnectionKind.Join)
            {
                return (stream, hello);
            }

            if (handshake.Rejection is ConnectionRejection.Removed or ConnectionRejection.DataLost
                or ConnectionRejection.BinaryTooOld)
            {
                logger.LogWarning("{Reason}", handshake.Reason);
            }

            // Wait for the peer to close first, so that it reads the response before the connection is torn down.
            await stream.ReadAtLeastAsync(new byte[1], 1, throwOnEndOfStream: false, cancellationToken);
            await stream.DisposeAsync();
            return null;
        }
        catch (AuthenticationException failure)
        {
            await stream.DisposeAsync();
            throw new AuthenticationException(ExplainHandshake(failure.GetBaseException().Message), failure);
        }
        catch
        {
            await stream.DisposeAsync();
            throw;
        }
    }

    private static string ExplainHandshake(string cause) => cause switch
    {
        _ when cause.Contains("certificate chain") =>
            $"its certificate is not from a CA that this server trusts. {RotationRemedy}",
        _ when cause.Contains("alert handshake failure") =>
            $"it does not trust this server's certificate. {RotationRemedy}",
        _ => cause,
    };

    private Stream StreamOf(Socket socket) =>
        tls is null ? new NetworkStream(socket, ownsSocket: true) : new PeerStream(socket);

    private static async Task SecureAsync(
        PeerStream secured, string host, PeerTls tls, CancellationToken cancellationToken)
    {
        await secured.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions
            {
                TargetHost = host,
                ClientCertificateContext = tls.Certificate.Context,
                CertificateChainPolicy = PeerChainPolicy(tls),
                // A member identifies itself in the handshake, so its certificate need not match the dialed address.
                RemoteCertificateValidationCallback = (_, _, _, errors) =>
                    errors is SslPolicyErrors.None or SslPolicyErrors.RemoteCertificateNameMismatch,
                EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
            },
            cancellationToken);
        secured.RequireTrust(tls.Trust);
    }

    private static async Task SecureAsync(PeerStream secured, PeerTls tls, CancellationToken cancellationToken)
    {
        await secured.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions
            {
                ServerCertificateContext = tls.Certificate.Context,
                ClientCertificateRequired = true,
                CertificateChainPolicy = PeerChainPolicy(tls),
                EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
            },
            cancellationToken);
        secured.RequireTrust(tls.Trust);
    }

    // Both ends of a peer connection must present a server certificate.
    private static X509ChainPolicy PeerChainPolicy(PeerTls tls)
    {
        var policy = tls.Trust.NewPolicy();
        policy.ApplicationPolicy.Add(new(ServerAuthentication));
        return policy;
    }
}
