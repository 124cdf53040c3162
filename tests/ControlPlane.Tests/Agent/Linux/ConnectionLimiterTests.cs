using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Linux;

public sealed class ConnectionLimiterTests
{
    [Fact]
    public async Task A_listener_that_fails_pauses_before_it_tries_again()
    {
        using var stopping = new CancellationTokenSource();
        var tries = 0;
        var serving = new ConnectionLimiter(1, new FakeTimeProvider(), stopping.Token).AcceptLoopAsync(() =>
        {
            Assert.Equal(1, ++tries);
            throw new SocketException((int)SocketError.TooManyOpenSockets);
        });

        Assert.False(serving.IsCompleted);
        await stopping.CancelAsync();
        await serving;
    }
}
