using BenchmarkDotNet.Running;
using ControlPlane.Benchmarks.Abuse;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Benchmarks.Fleets;
using ControlPlane.Benchmarks.Members;
using ControlPlane.Benchmarks.Mixes;
using ControlPlane.Benchmarks.Reclaim;
using ControlPlane.Benchmarks.Schedulers;
using ControlPlane.Benchmarks.Served;
using ControlPlane.Benchmarks.Smoke;
using ControlPlane.Benchmarks.Tables;
using ControlPlane.Benchmarks.Versus;
using ControlPlane.Benchmarks.Workloads;
using ControlPlane.Harness;

return await Arguments.RunAsync(async () => args switch
{
    ["member", .. var words] => await MemberMain.RunAsync(words),
    ["in-process", .. var words] => await MemberScenario.RunAsync(words),
    ["served", .. var words] => await ServedScenario.RunAsync(words),
    ["store", .. var words] => await StoreScenario.RunAsync(words),
    ["smoke", ..] => SmokeRun.Run(typeof(Program).Assembly, Console.Out),
    ["scale", .. var words] => await ScaleScenario.RunAsync(words),
    ["frameworks", .. var words] => await FrameworkScenario.RunAsync(words),
    ["failover", .. var words] => await FailoverScenario.RunAsync(words),
    ["recovery", .. var words] => await RecoveryScenario.RunAsync(words),
    ["rollout", .. var words] => await RolloutScenario.RunAsync(words),
    ["abuse", .. var words] => await AbuseScenario.RunAsync(words),
    ["start", .. var words] => await StartScenario.RunAsync(words),
    ["versus", .. var words] => await VersusScenario.RunAsync(words),
    ["lists", .. var words] => await ListScenario.RunAsync(words),
    ["fleet", .. var words] => await FleetScenario.RunAsync(words),
    ["agents", .. var words] => await FleetMain.RunAsync(words),
    ["api", .. var words] => await ApiScenario.RunAsync(words),
    ["evictions", .. var words] => EvictionScenario.Run(words),
    ["backlog", .. var words] => await BacklogScenario.RunAsync(words),
    ["gang", .. var words] => GangScenario.Run(words),
    ["mixes", .. var words] => MixScenario.Run(words),
    ["containers", .. var words] => await ContainerScenario.RunAsync(words),
    ["reclaim", .. var words] => await ReclaimCluster.RunAsync(words),
    ["dashboard", .. var words] => await DashboardScenario.RunAsync(words),
    ["idle-host", .. var words] => await IdleHostScenario.RunAsync(words),
    ["ingress", .. var words] => await IngressScenario.RunAsync(words),
    ["live", .. var words] => await LiveScenario.RunAsync(words),
    ["logs", .. var words] => await LogScenario.RunAsync(words),
    ["downloads", .. var words] => await DownloadScenario.RunAsync(words),
    ["tasks", .. var words] => await TaskScenario.RunAsync(words),
    ["pending", .. var words] => await PendingScenario.RunAsync(words),
    _ => RunMeasured(args),
});

// BenchmarkDotNet reports success for a filter that matches nothing, so count the reports instead.
static int RunMeasured(string[] arguments) =>
    BenchmarkSwitcher.FromAssembly(typeof(Program).Assembly).Run(arguments).Sum(summary => summary.Reports.Length) > 0
        ? 0 : 1;
