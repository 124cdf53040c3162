using System.Net;
using System.Net.Sockets;
using ControlPlane.Cli.Doctor;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli.Doctor;

public sealed class HostChecksTests
{
    [Fact]
    public void A_port_in_use_and_an_unusable_data_directory_are_errors()
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch["file"], "");
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        var errors = HostChecks.Run(scratch["file/data"], [port]).Where(found => found.IsError).ToList();
        Assert.Contains(errors, found => found.Problem == $"TCP port {port} is in use");
        Assert.Contains(errors, found => found.Problem.StartsWith($"cannot write to {scratch["file"]}"));
    }
}
