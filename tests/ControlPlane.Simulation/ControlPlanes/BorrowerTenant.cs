using System.Text;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Patches;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// Fills the nodes with lenders, and runs the Jobs of two preemptible queues beside them. Simulated pods use all that
/// they request, so it also writes the reports, over each agent's faulty connection.
/// </summary>
internal sealed class BorrowerTenant(
    IResourceClient api, IReadOnlyList<SimulatedHost> hosts, SimulatedTime time, SeededRandom random)
{
    /// <summary>The most that a node reports, in millicores.</summary>
    public const int LentMax = 1_500;

    /// <summary>The prefix of the node whose reports are never fresh, because its clock is a day ahead.</summary>
    public const string StaleHost = "m1";

    public static readonly IReadOnlyList<string> Namespaces = ["spot-a", "spot-b"];

    private int _number;

    public async Task WorkAsync(TimeSpan end)
    {
        foreach (var name in Namespaces)
        {
            await CreateAsync(Queue.Resource, null, $"'name':'{name}'", "'tier':'preemptible'");
            await CreateAsync(
                Namespace.Resource, null, $"'name':'{name}','labels':{{'{Queue.NamespaceLabel}':'{name}'}}", "");
        }

        await CreateJobAsync("default", hosts.Count, cpuMilli: 2_100, (int)end.TotalSeconds, mayBorrow: true);
        while (time.Elapsed < end)
        {
            await time.PauseAsync(TimeSpan.FromSeconds(random.Between(2, 20)), CancellationToken.None);
            foreach (var node in (await api.ListAsync(Node.Resource, ListQuery.All, default)).Items)
            {
                // Not awaited: the call of a crashed agent never returns.
                _ = ReportAsync(node);
            }

            if (_number > 6 || random.NextBool(0.4)) continue;
            await CreateJobAsync(random.Pick(Namespaces), 3 * hosts.Count, cpuMilli: 600, 5 + random.Below(60),
                mayBorrow: random.NextBool(0.8));
        }
    }

    private static byte[] Json(string text) => Encoding.UTF8.GetBytes(text.Replace('\'', '"'));

    private async Task ReportAsync(ResourceObject node)
    {
        var skew = TimeSpan.FromDays(node.Name.StartsWith(StaleHost, StringComparison.Ordinal) ? 1 : 0);
        var report = new RevocableCapacity(random.Pick([0, 700, LentMax, LentMax]), 0, time.GetUtcNow() + skew);
        try
        {
            await hosts[node.Name[1] - '0'].Line!.PatchAsync(node.Key, null, PatchKind.Merge,
                Json($"{{'metadata':{{'annotations':{{'{RevocableCapacity.Annotation}':'{report}'}}}}}}"),
                WriteQuery.Default, default);
        }
        catch (ApiException)
        {
            // The report is lost, and the previous one ages.
        }
    }

    private Task<ResourceObject> CreateJobAsync(string place, int count, int cpuMilli, int seconds, bool mayBorrow) =>
        CreateAsync(Job.Resource, place, $"'name':'reclaim-{_number++}'", $$"""
            'completions':{{count}},'parallelism':{{count}},'backoffLimit':1000,'template':{
              'metadata':{'annotations':{'controlplane.dev/run-seconds':'{{seconds}}',
                '{{Reclaiming.BorrowAnnotation}}':'{{(mayBorrow ? "true" : "false")}}'} },
              'spec':{'restartPolicy':'Never',
                'containers':[{'name':'c','image':'i','resources':{'requests':{'cpu':'{{cpuMilli}}m'} } }]} }
            """);

    private Task<ResourceObject> CreateAsync(ResourceDescriptor kind, string? place, string metadata, string spec) =>
        api.CreateAsync(kind, place, Json($"{{'metadata':{{{metadata}}},'spec':{{{spec}}}}}"), new(), default);
}
