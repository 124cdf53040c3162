using System.Diagnostics;
using System.Text;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.PriorityClasses;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Harness;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Benchmarks.Schedulers;

/// <summary>
/// Benchmarks the scheduling loop in a full cluster with a backlog that cannot preempt: its idle CPU usage, and the
/// time until a pod that can preempt is nominated. The API runs in the same process, on an in-memory store.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- backlog [--nodes 5000] [--pods 10000]</c>
/// </remarks>
internal sealed class BacklogScenario
{
    // Longer than the interval at which the reasons of pending pods are reconsidered.
    private static readonly TimeSpan IdlePeriod = TimeSpan.FromSeconds(32);
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    private readonly InProcessClient _api = new(new ApiPipeline(
        new LocalStore(), KindTable.Served, TimeProvider.System, new IdSource(), new(), NullLogger.Instance));

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var nodeCount = arguments.Number("nodes", 5000);
        var podCount = arguments.Number("pods", 10_000);
        arguments.RejectOthers();
        var scenario = new BacklogScenario();
        await scenario.FillAsync(nodeCount, podCount);
        Console.WriteLine($"{nodeCount} full nodes with {SampleCluster.PodsPerNode} pods each, {podCount} stuck pods");
        return await scenario.MeasureAsync(podCount) ? 0 : 1;
    }

    private async Task FillAsync(int nodeCount, int podCount)
    {
        foreach (var (name, tier) in new[] { ("dev", "standard"), ("prod", "production") })
        {
            await CreateAsync(Queue.Resource, null, $"'metadata':{{'name':'{name}'}},'spec':{{'tier':'{tier}'}}");
            await CreateAsync(Namespace.Resource, null,
                $"'metadata':{{'name':'{name}','labels':{{'{Queue.NamespaceLabel}':'{name}'}}}}");
        }

        await CreateAsync(PriorityClass.Resource, null,
            "'metadata':{'name':'polite'},'value':1,'preemptionPolicy':'Never'");
        for (var node = 0; node < nodeCount; node++)
        {
            await CreateAsync(Node.Resource, null, $"'metadata':{{'name':'n{node}'}},'status':{{'allocatable':"
                + $"{{'cpu':'{SampleCluster.PodsPerNode}','memory':'64Gi','pods':'110'}},"
                + "'conditions':[{'type':'Ready','status':'True'}]}");
            for (var pod = 0; pod < SampleCluster.PodsPerNode; pod++)
            {
                await AddPodAsync("dev", $"low-{node}-{pod}", 1000, $"'nodeName':'n{node}',");
            }
        }

        // 1,200 classes: the borrower's own backlog, and pods that select a missing node or may not preempt.
        for (var pod = 0; pod < podCount; pod++)
        {
            var variant = pod / 3 % 400;
            var name = $"stuck-{pod}";
            if (pod % 3 == 0) await AddPodAsync("dev", name, 100 + variant, "");
            else if (pod % 3 == 1) await AddPodAsync("prod", name, 100, $"'nodeSelector':{{'host':'x{variant}'}},");
            else await AddPodAsync("prod", name, 100 + variant, "'priorityClassName':'polite',");
        }
    }

    private async Task<bool> MeasureAsync(int podCount)
    {
        using var stop = new CancellationTokenSource();
        var manager = new ControllerManager(
            _api, context => [new SchedulingLoop(context)], TimeProvider.System, NullLogger.Instance);
        var running = Task.Run(() => manager.RunAsync(stop.Token));
        for (var pod = 0; pod < podCount; pod++)
        {
            await UntilAsync(pod % 3 == 0 ? "dev" : "prod", $"stuck-{pod}", one => !one.Status.Conditions.IsEmpty);
        }

        var cpuBefore = Environment.CpuUsage.TotalTime;
        await Task.Delay(IdlePeriod);
        var cores = (Environment.CpuUsage.TotalTime - cpuBefore) / IdlePeriod;
        Console.WriteLine($"idle: {cores:0.000} cores");
        var slowest = TimeSpan.Zero;
        for (var run = 0; run < 10; run++)
        {
            var start = Stopwatch.GetTimestamp();
            await AddPodAsync("prod", $"web-{run}", 2000, "");
            await UntilAsync("prod", $"web-{run}", one => one.Status.NominatedNodeName is not null);
            var elapsed = Stopwatch.GetElapsedTime(start);
            Console.WriteLine($"nominated after {elapsed.TotalMilliseconds:n0} ms");
            if (elapsed > slowest) slowest = elapsed;
        }

        await stop.CancelAsync();
        await running;
        return cores < 0.1 && slowest < TimeSpan.FromSeconds(2);
    }

    private async Task UntilAsync(string @namespace, string name, Func<Pod, bool> holds)
    {
        using var deadline = new CancellationTokenSource(Timeout);
        while (!holds((await _api.GetAsync(new(Pod.Resource, @namespace, name), deadline.Token)).As<Pod>()))
        {
            await Task.Delay(TimeSpan.FromMilliseconds(10), deadline.Token);
        }
    }

    private Task AddPodAsync(string @namespace, string name, int cpuMilli, string more) =>
        CreateAsync(Pod.Resource, @namespace, $"'metadata':{{'name':'{name}'}},'spec':{{{more}'containers':"
            + $"[{{'name':'c','image':'i','resources':{{'requests':{{'cpu':'{cpuMilli}m','memory':'1Gi'}}}}}}]}}");

    private async Task CreateAsync(ResourceDescriptor resource, string? @namespace, string fields) =>
        await _api.CreateAsync(resource, @namespace, Encoding.UTF8.GetBytes($"{{{fields}}}".Replace('\'', '"')),
            WriteQuery.Default, CancellationToken.None);
}
