using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.ResourceQuotas;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// Two queues that compete for the GPUs. One runs whole gangs. The other runs Jobs under a quota and a time limit.
/// </summary>
internal sealed class GpuTenant(Func<string, TenantClient> clientOf, int nodeCount, SeededRandom random)
{
    public const string Gpu = "nvidia.com/gpu";

    public const string GangNamespace = "training", QuotaNamespace = "sweeps";

    /// <summary>The quota's limit on GPUs.</summary>
    public const int QuotaGpus = 3;

    // These bound the backlog, which must drain before the convergence timeout.
    private const int GangsMax = 2, JobsMax = 4;

    private const string IgnoreDisruptions =
        "'podFailurePolicy':{'rules':[{'action':'Ignore','onPodConditions':[{'type':'DisruptionTarget'}]}]},";

    private readonly TenantClient _gangs = clientOf(GangNamespace);
    private readonly TenantClient _jobs = clientOf(QuotaNamespace);
    private int _gangCount;
    private int _jobCount;

    public async Task WorkAsync(TimeSpan end)
    {
        await CreateTeamAsync(GangNamespace, "");
        await CreateTeamAsync(QuotaNamespace, "'runTime':{'default':'1m','max':'2m'}");
        await _jobs.CreateAsync(
            ResourceQuota.Resource,
            $$"""{'metadata':{'name':'gpus'},'spec':{'hard':{'requests.{{Gpu}}':'{{QuotaGpus}}'} } }""");
        await _gangs.RepeatAsync(end, pauseSecondsMax: 25, ActAsync);
    }

    private Task ActAsync()
    {
        if (_gangCount < GangsMax && random.NextBool(0.5)) return CreateGangAsync($"whole{_gangCount++}");
        return _jobCount < JobsMax ? CreateSweepAsync($"sweep{_jobCount++}") : Task.CompletedTask;
    }

    private async Task CreateTeamAsync(string name, string spec)
    {
        await _jobs.CreateAsync(Queue.Resource, $$"""{'metadata':{'name':'{{name}}'},'spec':{ {{spec}} } }""");
        await _jobs.CreateAsync(
            Namespace.Resource,
            $$"""{'metadata':{'name':'{{name}}','labels':{'{{Queue.NamespaceLabel}}':'{{name}}'} } }""");
    }

    // A gang may need every GPU, so that a replacement has no place while a node is cordoned or lost.
    private async Task CreateGangAsync(string name)
    {
        var size = random.Between(2, Math.Min(5, nodeCount * SimulatedHost.GpuCount));
        await _gangs.CreateAsync(PodGroup.Resource, $$"""
            {'metadata':{'name':'{{name}}'},
              'spec':{'schedulingPolicy':{'gang':{'minCount':{{size}} } },'disruptionMode':{'all':{} } } }
            """);
        await _gangs.CreateAsync(Job.Resource, $$"""
            {'metadata':{'name':'{{name}}'},'spec':{'completionMode':'Indexed','completions':{{size}},
              'parallelism':{{size}},'backoffLimit':1000,{{(random.NextBool(0.5) ? IgnoreDisruptions : "")}}
              {{Template($"{random.Between(20, 120)}", $"'schedulingGroup':{{'podGroupName':'{name}'}},")}} } }
            """);
    }

    // The pods of some never exit, so only their own or their queue's time limit ends the Job.
    private Task<ResourceObject> CreateSweepAsync(string name)
    {
        var isEndless = random.NextBool(0.3);
        var seconds = isEndless ? "forever" : $"{random.Below(30)}";
        var deadline = random.NextBool(0.5) ? "'activeDeadlineSeconds':40," : "";
        var count = random.Between(1, 4);
        return _jobs.CreateAsync(Job.Resource, $$"""
            {'metadata':{'name':'{{name}}'},'spec':{'completions':{{count}},'parallelism':{{count}},
              'backoffLimit':{{(isEndless ? 0 : 1_000)}},{{Template(seconds, deadline)}} } }
            """);
    }

    private static string Template(string seconds, string fields) => $$"""
        'template':{'metadata':{'annotations':{'controlplane.dev/run-seconds':'{{seconds}}'} },'spec':{ {{fields}}
          'restartPolicy':'Never','terminationGracePeriodSeconds':5,'containers':[{'name':'c','image':'i',
            'resources':{'requests':{'cpu':'200m'},'limits':{'{{Gpu}}':'1'} } }]} }
        """;
}
