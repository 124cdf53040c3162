using ControlPlane.Api.Resources;
using ControlPlane.Controllers.Scheduling;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>Compares required inter-pod constraints with a brute-force check of every pod on every node.</summary>
public sealed class NeighbourPropertyTests
{
    private static readonly string[] Apps = ["a", "b", "c"];

    [Fact]
    public void A_pod_gets_a_node_that_its_rules_and_those_of_others_allow_whenever_there_is_one()
    {
        var outcomes = new HashSet<(Rule, bool)>();
        for (var seed = 0; seed < 120; seed++)
        {
            var chance = new Random(seed);
            var state = new ClusterState();
            state.Apply(Given.Added(Given.Namespace("ns")));
            var hosts = new List<Host>();
            for (var node = 0; node < 9; node++)
            {
                var host = new Host($"n{node}", $"{chance.Next(3)}", chance.Next(1, 5));
                hosts.Add(host);
                state.Apply(Given.Added(Given.Node(
                    host.Name, host.Cpu, labels: $"{{'zone':'{host.Zone}','host':'{host.Name}'}}")));
            }

            var placed = new List<Guest>();
            for (var number = 0; number < 40; number++)
            {
                if (placed.Count > 0 && chance.Next(4) == 0)
                {
                    var gone = placed[chance.Next(placed.Count)];
                    placed.Remove(gone);
                    state.Apply(Given.Deleted(gone.Pod));
                }

                var guest = new Guest(
                    chance.GetItems(Apps, 1)[0], (Rule)chance.Next(4), chance.GetItems(Apps, 1)[0],
                    chance.Next(2) == 0 ? "zone" : "host");
                guest.Pod = Given.Pod($"p{number}", Given.Asking("1", guest.Spec), labels: $"{{'app':'{guest.App}'}}");
                state.Apply(Given.Added(guest.Pod));
                state.Refresh();
                var allowed = hosts.Where(host => IsAllowed(guest, host, hosts, placed)).Select(host => host.Name);
                var chosen = (state.Place(1) ?? []).SingleOrDefault()?.NodeName;
                outcomes.Add((guest.Rule, chosen is null));
                if (chosen is null)
                {
                    Assert.Empty(allowed);
                    state.Apply(Given.Deleted(guest.Pod));
                    continue;
                }

                Assert.Contains(chosen, allowed);
                guest.Host = hosts.Single(host => host.Name == chosen);
                placed.Add(guest);
            }
        }

        // Every rule type was both satisfied and blocking at least once.
        Assert.Equal(8, outcomes.Count);
    }

    private static bool IsAllowed(Guest guest, Host host, List<Host> hosts, List<Guest> placed)
    {
        if (placed.Count(other => other.Host == host) >= host.Cpu) return false;
        // Check the anti-affinity of the pods that are already placed.
        if (placed.Any(other => other.Rule == Rule.Away && other.Meant == guest.App
            && DomainOf(other.Host!, other.Topology) == DomainOf(host, other.Topology)))
        {
            return false;
        }

        var here = CountIn(DomainOf(host, guest.Topology));
        return guest.Rule switch
        {
            Rule.Away => here == 0,
            Rule.Near => here > 0 || (guest.App == guest.Meant && placed.All(other => other.App != guest.Meant)),
            Rule.Spread => here + (guest.App == guest.Meant ? 1 : 0)
                - hosts.Min(other => CountIn(DomainOf(other, guest.Topology))) <= 1,
            _ => true,
        };

        int CountIn(string domain) => placed.Count(other =>
            other.App == guest.Meant && DomainOf(other.Host!, guest.Topology) == domain);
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

    private sealed record Guest(string App, Rule Rule, string Meant, string Topology)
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

        private string Term => $"'labelSelector':{{'matchLabels':{{'app':'{Meant}'}}}},'topologyKey':'{Topology}'";

        private string Affinity(string kind) =>
            $"'affinity':{{'{kind}':{{'requiredDuringSchedulingIgnoredDuringExecution':[{{{Term}}}]}}}}";
    }
}
