using System.Diagnostics;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Workloads;

/// <summary>Runs short tasks in eight slots, as containers of an Indexed Job and as an array of Slurm.</summary>
/// <remarks>As root, inside <c>.ci/sandbox</c>, with Debian's slurmctld, slurmd and slurm-client.</remarks>
internal sealed class TaskScenario(JobCluster cluster, int taskCount)
{
    private const int SingleCount = 5;

    // The clean-up after the last task counts toward the CPU time.
    private static readonly TimeSpan CleanUpTime = TimeSpan.FromSeconds(2);

    private readonly string _root = cluster.Scratch.DirectoryPath;
    private int _runCount;

    private delegate Task Submit(string name, int count, string script);

    public static Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var tasks = arguments.Number("tasks", 200);
        var isAlone = arguments.Has("alone");
        arguments.RejectOthers();
        if (!isAlone && !File.Exists("/usr/sbin/slurmctld"))
        {
            throw new WrongWordException("tasks needs `apt install slurmctld slurmd slurm-client`, or --alone");
        }

        return JobCluster.RunAsync(async cluster =>
        {
            var scenario = new TaskScenario(cluster, tasks);
            Console.WriteLine("| | From submission to start | Tasks a second | CPU per task |\n|---|--:|--:|--:|");
            await scenario.MeasureAsync("ControlPlane", cluster.RunJobAsync);
            if (!isAlone) await scenario.MeasureSlurmAsync();
        });
    }

    private async Task MeasureSlurmAsync()
    {
        // Their idle CPU time would count as Slurm's.
        cluster.Group.Agent!.KillHard();
        await cluster.Group.KillAsync(0);
        var ports = Scratch.FreePorts(2);
        await File.WriteAllTextAsync($"{_root}/slurm.conf", $"""
            ClusterName=bench
            SlurmctldHost={Environment.MachineName}(127.0.0.1)
            SlurmctldPort={ports[0]}
            SlurmdPort={ports[1]}
            AuthInfo=socket={_root}/munge.socket
            StateSaveLocation={_root}/state
            SlurmdSpoolDir={_root}/spool
            SlurmctldPidFile={_root}/slurmctld.pid
            SlurmdPidFile={_root}/slurmd.pid
            ProctrackType=proctrack/pgid
            TaskPlugin=task/none
            SelectType=select/cons_tres
            SelectTypeParameters=CR_CPU
            SlurmdParameters=config_overrides
            SchedulerParameters=batch_sched_delay=0,sched_min_interval=0
            MaxArraySize={taskCount + 1}
            NodeName=n1 NodeAddr=127.0.0.1 CPUs=8
            PartitionName=all Nodes=n1 Default=YES

            """);
        await cluster.ShellAsync("mkdir state spool; /usr/sbin/mungekey --keyfile munge.key");
        await using var munge = Start("munged", $"--foreground --force --socket {_root}/munge.socket "
            + $"--key-file {_root}/munge.key --pid-file {_root}/munge.pid --seed-file {_root}/munge.seed");
        await Eventually.UntilAsync(() => File.Exists($"{_root}/munge.socket"), () => munge.Output);
        await using var controller = Start("slurmctld", $"-D -f {_root}/slurm.conf");
        await using var node = Start("slurmd", $"-D -N n1 -f {_root}/slurm.conf");
        await Eventually.UntilAsync(
            async () => await ClientAsync("sinfo -ho %t || true") == "idle", () => controller.Output + node.Output);
        await MeasureAsync(await ClientAsync("sinfo --version"),
            (_, count, script) => ClientAsync($"sbatch --array 1-{count} --output /dev/null --wrap '{script}'"));

        BinaryProcess Start(string daemon, string flags) =>
            BinaryProcess.Start($"/usr/sbin/{daemon}", _root, null, flags.Split(' '));

        Task<string> ClientAsync(string command) => cluster.ShellAsync($"SLURM_CONF={_root}/slurm.conf {command}");
    }

    private async Task MeasureAsync(string contender, Submit submit)
    {
        var starts = new List<double>();
        while (starts.Count < SingleCount)
        {
            // Slurm schedules once a second, so cover that second evenly.
            await Task.Delay(TimeSpan.FromSeconds((starts.Count + 0.5) / SingleCount));
            starts.Add(await RunTasksAsync(submit, 1));
        }

        var seconds = 0.0;
        var (_, cpuSeconds) = await JobCluster.MeasureAsync(async () =>
        {
            seconds = await RunTasksAsync(submit, taskCount);
            await Task.Delay(CleanUpTime);
        });
        Console.WriteLine($"| {contender} | {starts.Order().ElementAt(SingleCount / 2):0.00} s "
            + $"| {taskCount / seconds:0.0} | {cpuSeconds * 1000 / taskCount:0.0} ms |");
    }

    /// <returns>The seconds until every task has appended its line.</returns>
    private async Task<double> RunTasksAsync(Submit submit, int count)
    {
        var name = $"run-{++_runCount}";
        var file = $"{_root}/shared/{name}";
        await File.WriteAllTextAsync(file, "");
        var clock = Stopwatch.StartNew();
        var running = submit(name, count, $"echo >>{file}");
        await Eventually.UntilAsync(
            () => running.IsFaulted || new FileInfo(file).Length == count, () => $"{name} to end");
        var seconds = clock.Elapsed.TotalSeconds;
        await running;
        return seconds;
    }
}
