using System.Net;
using ControlPlane.Client.Logging;
using ControlPlane.Harness;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Hosting;
using ControlPlane.Server.Security;

namespace ControlPlane.Tests.Hosting;

public sealed class ServerHostTests
{
    [Fact]
    public async Task A_server_without_the_flag_of_the_Service_range_has_the_cluster_IP_in_its_certificate()
    {
        using var scratch = new Scratch();
        var (log, token) = (new ConsoleLog(TextWriter.Null), TestContext.Current.CancellationToken);
        var settings = new ServerSettings("s1", scratch["s1"], new(IPAddress.Loopback, 0));
        var custom = settings with { Ranges = new(null, null, "172.30.0.0/24") };
        await (await ServerHost.StartAsync(custom, log, token)).DisposeAsync();

        // A server that joins has the cluster's state, but no certificate from a start with the flag.
        File.Delete(scratch["s1/pki/server.crt"]);
        File.Delete(scratch["s1/pki/server.key"]);
        await using var second = await ServerHost.StartAsync(settings, log, token);
        Assert.Contains("172.30.0.1", LeafPolicy.HostsOf(second.Identity.Certificate.Current));
    }
}
