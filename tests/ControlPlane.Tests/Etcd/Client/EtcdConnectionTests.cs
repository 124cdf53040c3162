using System.Net;
using System.Net.Sockets;
using ControlPlane.Etcd.Client;
using Grpc.Core;

namespace ControlPlane.Tests.Etcd.Client;

public sealed class EtcdConnectionTests
{
    [Fact]
    public async Task A_write_to_a_member_that_drops_connection_attempts_is_not_executed()
    {
        // Linux drops the attempts while the backlog is full.
        using var member = PortGuard.Bind(new(IPAddress.Loopback, 0), SocketType.Stream);
        member.Listen(0);
        using var waiting = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await waiting.ConnectAsync(member.LocalEndPoint!);
        using var connection = new EtcdConnection(new($"http://{member.LocalEndPoint}"), credentials: null);

        var failed = await Assert.ThrowsAsync<RpcException>(async () => await connection.Keys.PutAsync(new()));

        Assert.IsType<CallFailure.NotExecuted>(CallFailure.Of(failed));
        Assert.True(CallFailure.ShouldFailOver(failed));
    }
}
