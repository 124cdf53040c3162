using System.Net;
using System.Net.Sockets;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Etcd;

/// <summary>Tests <c>--etcd-listen</c> and <c>--etcd-tls</c> from the command line.</summary>
public sealed class EtcdListenTests
{
    [SlowFact]
    public async Task Only_the_administrator_certificate_is_accepted()
    {
        using var scratch = new Scratch();
        await using var server = BinaryProcess.Start(scratch.DirectoryPath,
            "server", "--name", "s1",
                "--data", scratch["s1"], "--listen", "127.0.0.1:0", "--etcd-listen", "127.0.0.1:0");
        var url = (await server.WaitForLineAsync("etcd: https://")).Split("etcd: ")[1].Trim();
        var etcdctl = Etcdctl.Find(url, scratch);
        string Pki(string file) => Path.Combine(scratch["s1"], "pki", file);

        string[] admin = ["--cacert", Pki("ca.crt"), "--cert", Pki("admin.crt"), "--key", Pki("admin.key")];
        Assert.Equal("OK\n", await etcdctl.OkAsync([.. admin, "put", "a", "1"]));
        Assert.StartsWith(url, await etcdctl.OkAsync([.. admin, "endpoint", "status"]));

        var nobody = await etcdctl.RunAsync(["--cacert", Pki("ca.crt"), "--command-timeout=2s", "get", "a"]);
        Assert.NotEqual(0, nobody.ExitCode);
        // A server certificate from the same CA is not an administrator's.
        var other = await etcdctl.RunAsync(["--cacert", Pki("ca.crt"),
            "--cert", Pki("server.crt"), "--key", Pki("server.key"), "--command-timeout=2s", "get", "a"]);
        Assert.NotEqual(0, other.ExitCode);
    }

    [Fact]
    public async Task Without_tls_the_server_warns_that_the_store_is_exposed()
    {
        using var scratch = new Scratch();
        await using var server = BinaryProcess.Start(scratch.DirectoryPath,
            "server", "--name", "s1", "--data",
                scratch["s1"], "--listen", "127.0.0.1:0", "--etcd-listen", "127.0.0.1:0", "--etcd-tls", "false");
        Assert.Contains("including Secrets, without a certificate",
            await server.WaitForLineAsync("warning: --etcd-tls false exposes the whole store"));
        await server.WaitForLineAsync("etcd: http://");
    }

    [Fact]
    public async Task A_port_in_use_or_an_invalid_boolean_fails_startup_with_one_message()
    {
        using var scratch = new Scratch();
        using var taken = new TcpListener(IPAddress.Loopback, 0);
        taken.Start();
        string[] usual = ["server", "--name", "s1", "--data", scratch["s1"], "--listen", "127.0.0.1:0"];

        var rejected = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, scratch.DirectoryPath, null, [.. usual, "--etcd-listen",
                $"{taken.LocalEndpoint}"]);
        Assert.Equal(1, rejected.ExitCode);
        Assert.Contains($"cannot serve the etcd API on {taken.LocalEndpoint}", rejected.Error);

        var wrong = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath,
            scratch.DirectoryPath, null, [.. usual, "--etcd-listen", "127.0.0.1:0", "--etcd-tls", "maybe"]);
        Assert.Equal(2, wrong.ExitCode);
        Assert.Contains("--etcd-tls maybe: ", wrong.Error);
    }
}
