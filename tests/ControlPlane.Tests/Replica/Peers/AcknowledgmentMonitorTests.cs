using System.Net;
using System.Net.Sockets;
using ControlPlane.Harness;
using ControlPlane.Replica.Peers;

namespace ControlPlane.Tests.Replica.Peers;

public sealed class AcknowledgmentMonitorTests
{
    private readonly AcknowledgmentMonitor _monitor = new(silentTicks: 5);

    [Theory]
    [InlineData("idle, or the window is closed", 0, 0, 0, true)]
    [InlineData("busy", 3, 0, 100, true)]
    [InlineData("one window probe is rate-limited", 0, 1, 0, true)]
    [InlineData("data is lost", 1, 0, 0, false)]
    [InlineData("probes are lost", 0, 2, 0, false)]
    public void A_host_is_silent_after_five_ticks_in_which_it_acknowledges_nothing_that_is_in_flight(
        string state, int segments, int probes, int bytesPerTick, bool isAcknowledging)
    {
        for (var tick = 0; tick <= 5; tick++)
        {
            _monitor.Tick(new TcpInfo(Timeouts: 0, probes, segments, AcknowledgedBytes: 1 + (tick * bytesPerTick)));
            Assert.True(_monitor.IsAcknowledging == (tick < 5 || isAcknowledging), $"{state}, tick {tick}");
        }
    }

    [Fact]
    public void Without_a_connection_or_the_kernels_count_there_is_no_hint()
    {
        _monitor.Tick(new TcpInfo(0, 0, 0, AcknowledgedBytes: 1));
        _monitor.Tick(null);
        Assert.False(_monitor.IsAcknowledging);
        _monitor.Tick(new TcpInfo(0, 0, 0, AcknowledgedBytes: 0));
        Assert.False(_monitor.IsAcknowledging);
    }

    [Fact]
    public async Task The_kernel_acknowledges_for_a_process_that_does_not_read()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "TCP_INFO is specific to Linux");
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(listener.LocalEndpoint);
        var before = TcpInfo.Read(socket)!.Value;

        await socket.SendAsync(new byte[1000]);

        var expected = before with { AcknowledgedBytes = before.AcknowledgedBytes + 1000 };
        await Eventually.UntilAsync(() => TcpInfo.Read(socket) == expected, () => $"{TcpInfo.Read(socket)}");
        socket.Dispose();
        Assert.Null(TcpInfo.Read(socket));
    }
}
