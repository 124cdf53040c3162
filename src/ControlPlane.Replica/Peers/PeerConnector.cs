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

/// <summary>Makes and takes connections between members: TCP, TLS when configured, hello and welcome.</summary>
/// <param name="self">This member; its cluster and id are empty while it joins.</param>
/// <param name="own">This member's name, disk and version.</param>
/// <param name="address">The address on which it listens for peers; empty when its operator gave none.</param>
/// <param name="guests">Decides which members may connect; null on a member that has no identity yet.</param>
internal sealed class PeerConnector(
    MemberIdentity self, Introduction own, string address, PeerTls? tls, GuestList? guests)
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";

    /// <summary>The response to every caller when there is no guest list.</summary>
    public Welcome? Rejection { get; init; }

    /// <exception cref="RefusedException">The peer refuses this member; the message says why.</exception>
    /// <exception cref="IOException">Not reachable.</exception>
    public async Task<Stream> ConnectAsync(
        string target, ReplicaId peer, ConnectionKind kind, CancellationToken cancellationToken)
    {
        var (host, port) = PeerAddress.SplitAddress(target);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        Stream? stream = null;
        try
        {
            SocketPatience.Apply(socket);
            await socket.ConnectAsync(host, port, cancellationToken);
            stream = new NetworkStream(socket, ownsSocket: true);
            if (tls is not null) stream = await SecureAsync(stream, host, tls, cancellationToken);
            await Frame.WriteAsync(
                stream,
                new Hello(
                    Hello.CurrentVersion, self.ClusterId, new ReplicaId(self.MemberId), peer, kind, own,
                    address).Encode(),
                cancellationToken);
            await stream.FlushAsync(cancellationToken);
            var answer = await Frame.ReadAsync(stream, cancellationToken)
                ?? throw new IOException($"{target} closed the connection without a word");
            var welcome = Welcome.Decode(answer);
            if (welcome.Refusal != ConnectionRefusal.None)
            {
                throw new RefusedException(welcome.Refusal, $"{target} refuses: {welcome.Reason}");
            }

            return stream;
        }
        catch (Exception exception) when (exception is SocketException or AuthenticationException
            or InvalidDataException or IOException)
        {
            if (stream is not null) await stream.DisposeAsync();
            socket.Dispose();
            throw exception as IOException ?? new IOException($"connect to {target}: {exception.Message}", exception);
        }
        catch
        {
            if (stream is not null) await stream.DisposeAsync();
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Takes a connection in; null when it was refused, which the caller was told.</summary>
    public async Task<(Stream Stream, Hello Hello)?> AcceptAsync(
        Socket socket, ILogger logger, CancellationToken cancellationToken)
    {
        Stream stream = new NetworkStream(socket, ownsSocket: true);
        try
        {
            if (tls is not null) stream = await SecureAsync(stream, tls, cancellationToken);
            var first = await Frame.ReadAsync(stream, cancellationToken);
            if (first is null)
            {
                await stream.DisposeAsync();
                return null;
            }

            var hello = Hello.Decode(first);
            var welcome = guests?.Judge(hello) ?? Rejection!;
            await Frame.WriteAsync(stream, welcome.Encode(), cancellationToken);
            if (welcome.Refusal == ConnectionRefusal.None && guests?.AnswerTo(hello) is { } answer
                && hello.Kind == ConnectionKind.Join)
            {
                await Frame.WriteAsync(stream, answer.Encode(), cancellationToken);
            }

            await stream.FlushAsync(cancellationToken);
            if (welcome.Refusal == ConnectionRefusal.None && hello.Kind != ConnectionKind.Join) return (stream, hello);
            if (welcome.Refusal is ConnectionRefusal.Removed or ConnectionRefusal.DataGone
                or ConnectionRefusal.ProgramTooOld)
            {
                logger.LogWarning("{Reason}", welcome.Reason);
            }

            // The caller has the last word, so that what was just written is read before the connection goes.
            await stream.ReadAtLeastAsync(new byte[1], 1, throwOnEndOfStream: false, cancellationToken);
            await stream.DisposeAsync();
            return null;
        }
        catch
        {
            await stream.DisposeAsync();
            throw;
        }
    }

    private static async Task<Stream> SecureAsync(
        Stream inner, string host, PeerTls tls, CancellationToken cancellationToken)
    {
        var secured = new SslStream(inner);
        await secured.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions
            {
                TargetHost = host,
                ClientCertificateContext = tls.Certificate.Context,
                CertificateChainPolicy = ServersOfOurs(tls),
                // A member says who it is in its hello; its certificate need not name the address that we called.
                RemoteCertificateValidationCallback = (_, _, _, errors) =>
                    errors is SslPolicyErrors.None or SslPolicyErrors.RemoteCertificateNameMismatch,
                EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
            },
            cancellationToken);
        return secured;
    }

    private static async Task<Stream> SecureAsync(Stream inner, PeerTls tls, CancellationToken cancellationToken)
    {
        var secured = new SslStream(inner);
        await secured.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions
            {
                ServerCertificateContext = tls.Certificate.Context,
                ClientCertificateRequired = true,
                CertificateChainPolicy = ServersOfOurs(tls),
                EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
            },
            cancellationToken);
        return secured;
    }

    // Both sides of a connection between members are servers.
    private static X509ChainPolicy ServersOfOurs(PeerTls tls)
    {
        var policy = Trust.Only(tls.Authorities);
        policy.ApplicationPolicy.Add(new(ServerAuthentication));
        return policy;
    }
}
