namespace ControlPlane.Scheduler.Columns;

/// <summary>
/// The topology domains of one label. Nodes with the same value form a domain, and nodes without the label belong to
/// none. Created by <see cref="NodeTable.TopologyOf"/>. Not thread-safe.
/// </summary>
public sealed class Topology
{
    /// <summary>The domain of a node without the label.</summary>
    internal const int None = -1;

    private readonly NodeTable _table;
    private readonly Dictionary<string, int> _domains = new(StringComparer.Ordinal);
    private int[] _domainOf = [];
    private int[] _sums = [];
    private bool[] _marks = [];
    private int _attributesSeen = -1;
    private (int FactsVersion, bool IsTrue) _byNode = (-1, false);

    internal Topology(NodeTable table, string label)
    {
        _table = table;
        Label = label;
    }

    public string Label { get; }

    /// <summary>The number of domains, including any that no longer have nodes.</summary>
    internal int DomainCount
    {
        get
        {
            DomainOfRows();
            return _domains.Count;
        }
    }

    /// <summary>Whether every node is its own domain, as with the hostname label.</summary>
    internal bool IsByNode
    {
        get
        {
            if (_byNode.FactsVersion == _table.AttributesVersion) return _byNode.IsTrue;
            var nodeCounts = Zeros();
            foreach (var domain in DomainOfRows())
            {
                if (domain != None) nodeCounts[domain]++;
            }

            _byNode = (_table.AttributesVersion, nodeCounts.Count(1) == _table.NodeCount);
            return _byNode.IsTrue;
        }
    }

    /// <summary>Returns the current domain of each row, or <see cref="None"/>.</summary>
    internal ReadOnlySpan<int> DomainOfRows()
    {
        if (_attributesSeen == _table.AttributesVersion) return _domainOf.AsSpan(0, _table.RowCount);
        if (_domainOf.Length < _table.RowCount) Array.Resize(ref _domainOf, _table.RowCount * 2);
        // Rebuild occasionally, so that label values no longer in use do not accumulate.
        if (_domains.Count > 2 * (_table.RowCount + 32))
        {
            _domains.Clear();
            _attributesSeen = -1;
        }

        foreach (var row in _table.ChangedAttributes(ref _attributesSeen))
        {
            _domainOf[row] = _table.AttributesOf(row)?.Labels.TryGetValue(Label, out var value) == true
                ? DomainOf(value)
                : None;
        }

        return _domainOf.AsSpan(0, _table.RowCount);
    }

    /// <summary>Returns a zeroed scratch buffer with one element per domain. Valid until the next call.</summary>
    internal Span<int> Zeros()
    {
        DomainOfRows();
        if (_sums.Length < _domains.Count) _sums = new int[_domains.Count * 2];
        var sums = _sums.AsSpan(0, _domains.Count);
        sums.Clear();
        return sums;
    }

    /// <summary>Returns the number of domains that contain any of these rows.</summary>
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
