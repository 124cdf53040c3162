using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Replica.Messages;
using ControlPlane.Replica.Peers;
using ControlPlane.Server.Security;
using ControlPlane.Wal.Members;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Security;

public sealed class MissedRotationTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Both_ends_name_the_files_to_copy_when_a_peer_is_from_an_untrusted_ca(bool isDialerRetired)
    {
        using var scratch = new Scratch();
        var current = PkiDirectory.OpenOrCreate(scratch["current"], ["127.0.0.1"], TimeProvider.System);
        var retired = PkiDirectory.OpenOrCreate(scratch["retired"], ["127.0.0.1"], TimeProvider.System);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        PeerConnector ConnectorOf(PkiDirectory own) =>
            new(new MemberIdentity(Guid.Empty, 0, "s1"), new PeerInfo("s1", 0, 0), "",
                new PeerTls(own.Certificate, current.Trust), null);

        var dialing = ConnectorOf(isDialerRetired ? retired : current)
            .ConnectAsync($"{listener.LocalEndpoint}", default, ConnectionKind.Join, default);
        var socket = await listener.AcceptSocketAsync();
        var acceptor = ConnectorOf(isDialerRetired ? current : retired);
        var accepted = await Assert.ThrowsAsync<AuthenticationException>(
            () => acceptor.AcceptAsync(socket, NullLogger.Instance, default));
        Assert.Contains("pki/keyring.json", accepted.Message);
        Assert.Contains("pki/keyring.json", (await Assert.ThrowsAsync<IOException>(() => dialing)).Message);
    }
}
