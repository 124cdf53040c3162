namespace ControlPlane.Placement.Columns;

/// <summary>
/// The topology domains of one label. Nodes with the same value form a domain, and nodes without the label belong to
/// none. Created by <see cref="NodeTable.TopologyOf"/>. Not thread-safe.
/// </summary>
public sealed class Topology
{
    /// <summary>The domain of a node without the label.</summary>
    internal const int None = -1;

    // With more, a pass over each domain's bitmap is no faster than one over the rows.
    private const int FewDomainsMax = 32;

    private readonly NodeTable _table;
    private readonly Dictionary<string, int> _domains = new(StringComparer.Ordinal);
    private int[] _domainOf = [];
    private int[] _sums = [];
    private bool[] _marks = [];
    private byte[] _bitmaps = [];
    private int _bitmapsSeen = -1;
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

    /// <summary>Whether each domain has a bitmap, as with the zone label.</summary>
    internal bool HasFewDomains => DomainCount <= FewDomainsMax;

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
        var count = 0;
        if (HasFewDomains)
        {
            for (var domain = 0; domain < _domains.Count; domain++)
            {
                if (RowBits.CountCommon(rows, RowsOf(domain)) > 0) count++;
            }

            return count;
        }

        var domains = DomainOfRows();
        if (_marks.Length < _domains.Count) _marks = new bool[_domains.Count * 2];
        Array.Clear(_marks);
        for (var row = 0; row < domains.Length; row++)
        {
            if (domains[row] == None || !RowBits.Has(rows, row) || _marks[domains[row]]) continue;
            _marks[domains[row]] = true;
            count++;
        }

        return count;
    }

    /// <summary>Returns the least count of the domains that contain any of these rows, or the largest int.</summary>
    internal int LeastOf(ReadOnlySpan<int> counts, ReadOnlySpan<byte> rows)
    {
        var least = int.MaxValue;
        if (HasFewDomains)
        {
            for (var domain = 0; domain < counts.Length; domain++)
            {
                if (counts[domain] < least && RowBits.CountCommon(rows, RowsOf(domain)) > 0) least = counts[domain];
            }

            return least;
        }

        var domains = DomainOfRows();
        for (var row = 0; row < domains.Length; row++)
        {
            if (domains[row] != None && RowBits.Has(rows, row)) least = Math.Min(least, counts[domains[row]]);
        }

        return least;
    }

    /// <summary>Clears the rows of the domains whose count is outside an inclusive range.</summary>
    /// <param name="needsDomain">Whether to clear the rows without a domain too.</param>
    internal void RetainWithin(Span<byte> rows, ReadOnlySpan<int> counts, int least, int most, bool needsDomain)
    {
        if (HasFewDomains)
        {
            if (needsDomain) RowBits.Remove(rows, RowsOf(None));
            for (var domain = 0; domain < counts.Length; domain++)
            {
                if (counts[domain] < least || counts[domain] > most) RowBits.Remove(rows, RowsOf(domain));
            }

            return;
        }

        var domains = DomainOfRows();
        for (var row = 0; row < domains.Length; row++)
        {
            var domain = domains[row];
            var isOpen = domain == None ? !needsDomain : counts[domain] >= least && counts[domain] <= most;
            if (!isOpen) RowBits.Set(rows, row, false);
        }
    }

    /// <summary>Returns the bitmap of a domain or of <see cref="None"/>. Needs <see cref="HasFewDomains"/>.</summary>
    internal ReadOnlySpan<byte> RowsOf(int domain)
    {
        var length = (_table.RowCount + 7) / 8;
        if (_bitmapsSeen != _table.AttributesVersion)
        {
            _bitmapsSeen = _table.AttributesVersion;
            _bitmaps = new byte[(DomainCount + 1) * length];
            for (var row = 0; row < _table.RowCount; row++)
            {
                RowBits.Set(_bitmaps.AsSpan((_domainOf[row] + 1) * length), row, true);
            }
        }

        return _bitmaps.AsSpan((domain + 1) * length, length);
    }

    private int DomainOf(string value)
    {
        if (!_domains.TryGetValue(value, out var domain)) _domains.Add(value, domain = _domains.Count);
        return domain;
    }
}
