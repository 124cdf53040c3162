using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

public sealed class SignalTests
{
    [SlowFact]
    public async Task SIGQUIT_ends_a_server_that_has_every_listener()
    {
        using var scratch = new Scratch();
        // A shell's background jobs inherit an ignored SIGQUIT, and the default action dumps core.
        await using var server = BinaryProcess.Start("env", scratch.DirectoryPath, null,
        [
            "--default-signal=QUIT", "--unset=CONTROLPLANE_PRINT_LOGIN", "prlimit", "--core=0",
            BinaryProcess.BinaryPath, "server", "--name", "s",
            "--data", "s", "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0",
            "--etcd-listen", "127.0.0.1:0", "--mesos-listen", "127.0.0.1:0",
        ]);

        // The output is no terminal, so it has no login ticket.
        Assert.DoesNotContain('#', await server.WaitForLineAsync("Dashboard: "));
        server.Quit();
        Assert.Equal(128 + 3, await server.WaitForExitAsync());
    }
}
