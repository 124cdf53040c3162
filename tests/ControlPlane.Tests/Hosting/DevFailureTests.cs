using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Hosting;

public sealed class DevFailureTests
{
    [Fact(Explicit = true)]
    public async Task A_failed_critical_task_ends_the_wait_for_jobs()
    {
        using var scratch = new Scratch();
        TaskSupervisor.BeforeStart.Value = name =>
        {
            if (name == "pod-informer") throw new InvalidOperationException("injected");
        };
        var error = new StringWriter();
        var terminal = new Terminal(TextWriter.Null, TextWriter.Synchronized(error), TextReader.Null);
        string[] arguments =
        [
            "dev", "--demo", "--until-complete", "--runtime", "process", "--user-namespace", "false",
            "--data", scratch["data"], "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0",
        ];

        var running = CommandTree.RunAsync(CommandTree.Create(terminal), arguments, terminal);

        Assert.Equal(1, await running.OrTimeoutAsync());
        Assert.Contains("error: task pod-informer failed: injected", error.ToString());
    }
}
