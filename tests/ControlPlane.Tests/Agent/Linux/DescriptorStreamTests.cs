using System.Net;
using System.Net.Sockets;
using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Linux;

public sealed class DescriptorStreamTests
{
    [Fact]
    public async Task A_terminal_ends_after_the_output_of_its_last_process()
    {
        var (master, slave, _) = PseudoTerminal.Open("/");
        using var terminal = new DescriptorStream(master);
        using (var process = new DescriptorStream(slave)) await process.WriteAsync("last"u8.ToArray(), default);

        Assert.Equal("last", await ReadAsync(terminal));
        Assert.Equal("", await ReadAsync(terminal));
    }

    // A PTY does this only in a rare race. A UDP socket always reports a pending error before its queued data.
    [Fact]
    public async Task Data_that_is_queued_behind_an_error_is_read()
    {
        using var receiver = BindUdp();
        using var sender = BindUdp();
        using var other = BindUdp();
        await receiver.ConnectAsync(sender.LocalEndPoint!);
        await sender.SendToAsync("last"u8.ToArray(), receiver.LocalEndPoint!);
        Assert.True(receiver.Poll(TestTimeout.Value, SelectMode.SelectRead));

        // The sender keeps its port, but now rejects the receiver's datagrams.
        await sender.ConnectAsync(other.LocalEndPoint!);
        await receiver.SendAsync("rejected"u8.ToArray());
        Assert.True(receiver.Poll(TestTimeout.Value, SelectMode.SelectError));

        const int duplicateCloseOnExec = 1030;
        using var stream = new DescriptorStream(Native.FileControl((int)receiver.Handle, duplicateCloseOnExec, 0));
        Assert.Equal("last", await ReadAsync(stream));
    }

    private static Socket BindUdp()
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }

    private static async Task<string> ReadAsync(DescriptorStream stream)
    {
        using var timeout = TestTimeout.CreateSource();
        var buffer = new byte[100];
        var count = await stream.ReadAsync(buffer, timeout.Token);
        return Encoding.UTF8.GetString(buffer, 0, count);
    }
}
