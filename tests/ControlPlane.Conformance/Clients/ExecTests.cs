using System.Net;
using System.Net.Sockets;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Clients;

/// <summary>
/// Tests exec, cp and port-forward. The newest kubectl uses WebSockets, and the oldest supported one SPDY.
/// </summary>
public sealed class ExecTests(DevServer server) : IClassFixture<DevServer>
{
    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [InlineData(Kubectl.Newest)]
    [InlineData("1.27")]
    public async Task A_user_runs_commands_copies_files_and_forwards_a_port(string version)
    {
        var kubectl = await Kubectl.FindAsync(version, server.KubeConfig, server.Scratch);
        var space = "exec-" + version.Replace('.', '-');
        await kubectl.OkAsync("create", "namespace", space);
        await kubectl.OkAsync(
            "-n", space, "run", "web", "--image=one", "--grace-period=1", "--command", "--", "sleep", "1000");
        await kubectl.OkAsync("-n", space, "wait", "--for=condition=Ready", "pod/web");

        Assert.Equal("typed", await kubectl.OkWithInputAsync("typed", "-n", space, "exec", "-i", "web", "--", "cat"));
        var failed = await kubectl.RunAsync("-n", space, "exec", "web", "--", "sh", "-c", "echo a; echo b >&2; exit 3");
        Assert.Equal(("a\n", 3), (failed.Output, failed.ExitCode));
        Assert.Contains("b\n", failed.Error);
        Assert.Contains("executable file not found in $PATH",
            await kubectl.RejectedAsync("", "-n", space, "exec", "web", "--", "no-such-program"));
        Assert.Contains("container nope is not valid for pod web",
            await kubectl.RejectedAsync("", "-n", space, "exec", "web", "-c", "nope", "--", "ls"));

        var file = server.Scratch[$"sent-{version}"];
        await File.WriteAllBytesAsync(file, Enumerable.Range(0, 3_000_000).Select(i => (byte)(i * 7 >> 3)).ToArray());
        await kubectl.OkAsync("-n", space, "cp", file, "web:/tmp/sent");
        await kubectl.OkAsync("-n", space, "cp", "web:/tmp/sent", file + "-back");
        Assert.Equal(await File.ReadAllBytesAsync(file), await File.ReadAllBytesAsync(file + "-back"));

        using var program = new TcpListener(IPAddress.Loopback, 0);
        program.Start();
        await using var forward = kubectl.Start(
            "-n", space, "port-forward", "pod/web", $":{((IPEndPoint)program.LocalEndpoint).Port}");
        var line = await forward.WaitForLineAsync("Forwarding from 127.0.0.1:");
        using var client = new TcpClient();
        await client.ConnectAsync(IPEndPoint.Parse(line.Split(' ')[2]));
        using var accepted = await program.AcceptTcpClientAsync().OrTimeoutAsync();
        var stream = client.GetStream();
        await stream.WriteAsync("question"u8.ToArray());
        client.Client.Shutdown(SocketShutdown.Send);
        Assert.Equal("question", await new StreamReader(accepted.GetStream()).ReadToEndAsync().OrTimeoutAsync());
        await accepted.GetStream().WriteAsync("answer"u8.ToArray());
        accepted.Close();
        Assert.Equal("answer", await new StreamReader(stream).ReadToEndAsync().OrTimeoutAsync());
        forward.Interrupt();
    }
}
