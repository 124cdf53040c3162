using ControlPlane.Client.Logging;
using ControlPlane.Harness;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Hosting;
using ControlPlane.Server.Security;

namespace ControlPlane.Tests.Hosting;

public sealed class ServerHostTests
{
    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_server_without_the_flag_of_the_Service_range_has_the_cluster_IP_in_its_certificate()
    {
        using var scratch = new Scratch();
        var log = new ConsoleLog(TextWriter.Null);
        var token = TestContext.Current.CancellationToken;
        var given = new Settings(ServerFlags.Table)
            .With(ServerFlags.Name, "s1").With(ServerFlags.Data, scratch["s1"]).With(ServerFlags.Listen, "127.0.0.1:0");
        var settings = new ServerSettings(given);
        var custom = new ServerSettings(given.With(ServerFlags.ServiceRange, "172.30.0.0/24"));
        await (await ServerHost.StartAsync(custom, log, token)).DisposeAsync();

        // A server that joins has the cluster's state, but no certificate from a start with the flag.
        File.Delete(scratch["s1/pki/server.crt"]);
        File.Delete(scratch["s1/pki/server.key"]);
        await using var second = await ServerHost.StartAsync(settings, log, token);
        Assert.Contains("172.30.0.1", LeafPolicy.HostsOf(second.Identity.Certificate.Current));
    }
}
