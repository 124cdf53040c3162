namespace ControlPlane.Scheduler.Columns;

/// <summary>The domains into which a label divides the nodes: those with the same value are one domain. A node without
/// the label is in none. Made by <see cref="NodeTable.TopologyOf"/>; one caller.</summary>
public sealed class Topology
{
    /// <summary>The domain of a node without the label.</summary>
    internal const int None = -1;

    private readonly NodeTable _table;
    private readonly Dictionary<string, int> _domains = new(StringComparer.Ordinal);
    private int[] _domainOf = [];
    private int[] _sums = [];
    private bool[] _marks = [];
    private int _factsSeen = -1;
    private (int FactsVersion, bool IsTrue) _byNode = (-1, false);

    internal Topology(NodeTable table, string label) => (_table, Label) = (table, label);

    public string Label { get; }

    /// <summary>The number of domains. Some may have lost their nodes.</summary>
    internal int DomainCount
    {
        get
        {
            DomainOfRows();
            return _domains.Count;
        }
    }

    /// <summary>Whether every node is a domain of its own, as by its host name.</summary>
    internal bool IsByNode
    {
        get
        {
            if (_byNode.FactsVersion == _table.FactsVersion) return _byNode.IsTrue;
            var nodeCounts = Zeros();
            foreach (var domain in DomainOfRows())
            {
                if (domain != None) nodeCounts[domain]++;
            }

            _byNode = (_table.FactsVersion, nodeCounts.Count(1) == _table.NodeCount);
            return _byNode.IsTrue;
        }
    }

    /// <summary>The domain of each row, or <see cref="None"/>; brought up to date with the table first.</summary>
    internal ReadOnlySpan<int> DomainOfRows()
    {
        if (_factsSeen == _table.FactsVersion) return _domainOf.AsSpan(0, _table.RowCount);
        if (_domainOf.Length < _table.RowCount) Array.Resize(ref _domainOf, _table.RowCount * 2);
        // Values that no node has any more would else be kept for ever.
        if (_domains.Count > 2 * (_table.RowCount + 32))
        {
            _domains.Clear();
            _factsSeen = -1;
        }

        foreach (var row in _table.Unseen(ref _factsSeen))
        {
            _domainOf[row] = _table.FactsOf(row)?.Labels.TryGetValue(Label, out var value) == true
                ? DomainOf(value)
                : None;
        }

        return _domainOf.AsSpan(0, _table.RowCount);
    }

    /// <summary>One number for each domain, all zero. Valid until the next call.</summary>
    internal Span<int> Zeros()
    {
        DomainOfRows();
        if (_sums.Length < _domains.Count) _sums = new int[_domains.Count * 2];
        var sums = _sums.AsSpan(0, _domains.Count);
        sums.Clear();
        return sums;
    }

    /// <summary>The number of domains that have one of these rows.</summary>
    internal int CountDomains(ReadOnlySpan<byte> rows)
    {
        var domains = DomainOfRows();
        if (_marks.Length < _domains.Count) _marks = new bool[_domains.Count * 2];
        Array.Clear(_marks);
        var count = 0;
        for (var row = 0; row < domains.Length; row++)
        {
            if (domains[row] == None || !RowBits.Has(rows, row) || _marks[domains[row]]) continue;
            _marks[domains[row]] = true;
            count++;
        }

        return count;
    }

    private int DomainOf(string value)
    {
        if (!_domains.TryGetValue(value, out var domain)) _domains.Add(value, domain = _domains.Count);
        return domain;
    }
}
