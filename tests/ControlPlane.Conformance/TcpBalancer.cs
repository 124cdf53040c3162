using System.Net;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance;

/// <summary>
/// HAProxy on loopback, which forwards TCP to one ingress node: HTTP with version 1 of the PROXY protocol, and TLS with
/// version 2 and an extension. It checks the node's health with each version.
/// </summary>
internal sealed class TcpBalancer : IAsyncDisposable
{
    private readonly BinaryProcess _process;

    /// <summary>Skips the test if HAProxy is not installed.</summary>
    /// <param name="source">The local address from which it connects to the node.</param>
    public TcpBalancer(Scratch scratch, string node, string source)
    {
        var program = TestImage.FindBinary("haproxy");
        Assert.SkipWhen(program is null, "haproxy is not installed");
        var ports = Scratch.FreePorts(2);
        Http = new(IPAddress.Loopback, ports[0]);
        Https = new(IPAddress.Loopback, ports[1]);
        File.WriteAllText(scratch["haproxy.cfg"], $"""
            global
              maxconn 100
            defaults
              mode tcp
              timeout connect 30s
              timeout client 30s
              timeout server 30s
              timeout check 30s
              option httpchk GET /.controlplane/healthz
              option log-health-checks
              default-server check check-send-proxy port 80 inter 1s rise 1 source {source}
            listen http
              bind {Http}
              server node {node}:80 send-proxy
            listen https
              bind {Https}
              server node {node}:443 send-proxy-v2 proxy-v2-options crc32c

            """);
        _process = BinaryProcess.Start(program, scratch.DirectoryPath, null, ["-db", "-f", "haproxy.cfg"]);
    }

    public IPEndPoint Http { get; }

    public IPEndPoint Https { get; }

    public Task WhenHealthyAsync() => Task.WhenAll(
        _process.WaitForLineAsync("http/node succeeded"), _process.WaitForLineAsync("https/node succeeded"));

    public ValueTask DisposeAsync() => _process.DisposeAsync();
}
