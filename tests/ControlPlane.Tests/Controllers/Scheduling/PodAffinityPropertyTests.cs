using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>Compares required inter-pod constraints with a brute-force check of every pod on every node.</summary>
public sealed class PodAffinityPropertyTests
{
    private static readonly string[] Apps = ["a", "b", "c"];

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public void A_pod_gets_a_node_that_its_rules_and_those_of_others_allow_whenever_there_is_one()
    {
        var outcomes = new HashSet<(Rule, bool)>();
        for (var seed = 0; seed < 120; seed++)
        {
            var random = new Random(seed);
            var state = new ClusterState();
            state.Apply(Given.Added(Given.Namespace("ns")));
            var hosts = new List<Host>();
            for (var node = 0; node < 9; node++)
            {
                var host = new Host($"n{node}", $"{random.Next(3)}", random.Next(1, 5));
                hosts.Add(host);
                state.Apply(Given.Added(Given.Node(
                    host.Name, host.Cpu, labels: $"{{'zone':'{host.Zone}','host':'{host.Name}'}}")));
            }

            var placed = new List<ModelPod>();
            for (var number = 0; number < 40; number++)
            {
                if (placed.Count > 0 && random.Next(4) == 0)
                {
                    var gone = placed[random.Next(placed.Count)];
                    placed.Remove(gone);
                    state.Apply(Given.Deleted(gone.Pod));
                }

                var modelPod = new ModelPod(
                    random.GetItems(Apps, 1)[0], (Rule)random.Next(4), random.GetItems(Apps, 1)[0],
                    random.Next(2) == 0 ? "zone" : "host");
                modelPod.Pod = Given.Pod(
                    $"p{number}", Given.Requesting("1", modelPod.Spec), labels: $"{{'app':'{modelPod.App}'}}");
                state.Apply(Given.Added(modelPod.Pod));
                state.Refresh();
                var allowed = hosts.Where(host => IsAllowed(modelPod, host, hosts, placed)).Select(host => host.Name);
                var chosen = (state.Place(1) ?? []).SingleOrDefault()?.NodeName;
                outcomes.Add((modelPod.Rule, chosen is null));
                if (chosen is null)
                {
                    Assert.Empty(allowed);
                    state.Apply(Given.Deleted(modelPod.Pod));
                    continue;
                }

                Assert.Contains(chosen, allowed);
                modelPod.Host = hosts.Single(host => host.Name == chosen);
                placed.Add(modelPod);
            }
        }

        // Every rule type was both satisfied and blocking at least once.
        Assert.Equal(8, outcomes.Count);
    }

    private static bool IsAllowed(ModelPod modelPod, Host host, List<Host> hosts, List<ModelPod> placed)
    {
        if (placed.Count(other => other.Host == host) >= host.Cpu) return false;
        // Check the anti-affinity of the pods that are already placed.
        if (placed.Any(other => other.Rule == Rule.Away && other.TargetApp == modelPod.App
            && DomainOf(other.Host!, other.Topology) == DomainOf(host, other.Topology)))
        {
            return false;
        }

        var here = CountIn(DomainOf(host, modelPod.Topology));
        return modelPod.Rule switch
        {
            Rule.Away => here == 0,
            Rule.Near => here > 0
                || (modelPod.App == modelPod.TargetApp && placed.All(other => other.App != modelPod.TargetApp)),
            Rule.Spread => here + (modelPod.App == modelPod.TargetApp ? 1 : 0)
                - hosts.Min(other => CountIn(DomainOf(other, modelPod.Topology))) <= 1,
            _ => true,
        };

        int CountIn(string domain) => placed.Count(other =>
            other.App == modelPod.TargetApp && DomainOf(other.Host!, modelPod.Topology) == domain);
    }

    private static string DomainOf(Host host, string topology) => topology == "zone" ? host.Zone : host.Name;

    private enum Rule
    {
        None,
        Near,
        Away,
        Spread,
    }

    private sealed record Host(string Name, string Zone, int Cpu);

    private sealed record ModelPod(string App, Rule Rule, string TargetApp, string Topology)
    {
        public ResourceObject Pod { get; set; } = null!;

        public Host? Host { get; set; }

        public string Spec => Rule switch
        {
            Rule.Near => Affinity("podAffinity"),
            Rule.Away => Affinity("podAntiAffinity"),
            Rule.Spread => "'topologySpreadConstraints':[{'maxSkew':1,'whenUnsatisfiable':'DoNotSchedule',"
                + $"{Term}}}]",
            _ => "",
        };

        private string Term => $"'labelSelector':{{'matchLabels':{{'app':'{TargetApp}'}}}},'topologyKey':'{Topology}'";

        private string Affinity(string kind) =>
            $"'affinity':{{'{kind}':{{'requiredDuringSchedulingIgnoredDuringExecution':[{{{Term}}}]}}}}";
    }
}
