using System.Collections.Immutable;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;

namespace ControlPlane.Tests.Placement.Rounds;

/// <summary>Compares the paths that work on bitmaps with a visit of every row, while the nodes change.</summary>
public sealed class DomainBitmapTests
{
    private static readonly string[] Labels = ["host", "host", "zone", "zone", "region", "rack", "absent"];

    private readonly Random _random = new(1);
    private readonly NodeTable _table = new();

    [Fact]
    public void Scoring_one_row_of_each_group_retains_the_rows_that_scoring_all_does()
    {
        var fastCount = 0;
        for (var round = 0; round < 1000; round++)
        {
            var rows = ChangeNodes();
            var profile = new AffinityProfile
            {
                NodePreferences = Some(() => new NodePreference(SomeNodes(), _random.Next(1, 101))),
                PodPreferences = Some(() => new PodPreference(SomePods(), SomeTopology(), _random.Next(-100, 101))),
                SpreadPreferences = Some(() => new SpreadPreference(SomePods(), SomeTopology(), SomeNodes())),
            };
            byte[] expected = [.. rows];
            if (PreferenceScoring.TryRetainBestGroups(profile, rows))
            {
                PreferenceScoring.RetainBestRows(profile, expected, _table.RowCount);
                fastCount++;
            }

            Assert.Equal(expected, rows);
        }

        Assert.InRange(fastCount, 500, 950);
    }

    [Fact]
    public void A_topology_counts_and_filters_alike_with_few_and_many_domains()
    {
        for (var round = 0; round < 500; round++)
        {
            var rows = ChangeNodes();
            var topology = SomeTopology();
            var counts = SomePods().CountIn(topology).ToArray();
            var domains = topology.DomainOfRows().ToArray();
            var open = ListOf(rows);
            var present = open.Select(row => domains[row]).Except([Topology.None]).ToList();
            Assert.Equal(present.Count, topology.CountDomains(rows));
            Assert.Equal(present.Min(domain => (int?)counts[domain]) ?? int.MaxValue, topology.LeastOf(counts, rows));

            var needsDomain = round % 2 == 0;
            topology.RetainWithin(rows, counts, 1, 5, needsDomain);
            open.RemoveAll(row => domains[row] == Topology.None ? needsDomain : counts[domains[row]] is < 1 or > 5);
            Assert.Equal(open, ListOf(rows));
        }
    }

    // Returns some of the nodes, and at least one.
    private byte[] ChangeNodes()
    {
        var removed = $"n{_random.Next(300)}";
        if (_table.RowOf(removed) != BestFit.None) _table.Remove(removed);
        var name = $"n{_random.Next(300)}";
        var labels = ImmutableDictionary<string, string>.Empty
            .Add("host", name).Add("region", $"{_random.Next(25)}").Add("rack", $"{_random.Next(50)}");
        if (_random.Next(8) > 0) labels = labels.Add("zone", $"{_random.Next(3)}");
        var added = _table.Set(new NodeAttributes(name, labels, [], false), [new(NodeTable.PodsResource, 110)]);
        var rows = SomeNodes().Rows()[..(BestFit.Padded(_table.RowCount) / 8)].ToArray();
        RowBits.Set(rows, added, true);
        return rows;
    }

    private List<int> ListOf(byte[] rows) =>
        [.. Enumerable.Range(0, _table.RowCount).Where(at => RowBits.Has(rows, at))];

    private ImmutableArray<T> Some<T>(Func<T> create) =>
        [.. Enumerable.Range(0, _random.Next(3)).Select(_ => create())];

    private Topology SomeTopology() => _table.TopologyOf(Labels[_random.Next(Labels.Length)]);

    private NodeFilter SomeNodes()
    {
        var percent = _random.Next(130);
        return new(_table, _ => _random.Next(100) < percent);
    }

    private PodSet SomePods()
    {
        var pods = new PodSet();
        for (var i = _random.Next(14); i > 0; i--) pods.Add(_random.Next(_table.RowCount), _random.Next(1, 12));
        return pods;
    }
}
