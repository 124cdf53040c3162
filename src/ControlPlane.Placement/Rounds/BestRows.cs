using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Packing;

namespace ControlPlane.Placement.Rounds;

/// <summary>
/// Caches the best row of each chunk of nodes for one pod class. The result equals that of a full scan, but only
/// changed rows and chunks that may contain the best row are read.
/// </summary>
internal sealed class BestRows
{
    // Small enough to rescan cheaply, and large enough that a big cluster has few chunks.
    private const int ChunkRows = 128;

    // Marks a chunk whose best row got worse. Its stored score is then a lower bound.
    private const int Unknown = -2;

    private long[] _scores = [];
    private int[] _rows = [];
    private (int Facts, long Capacity, CpuPackingState State) _validFor = (-1, -1, default);

    // The first chunk with the lowest score.
    private int _bestChunk;

    // The table's change count when the chunks were last updated, and at the last call.
    private long _seenAt;
    private long _calledAt;

    /// <summary>
    /// Chooses among all rows. The request and the eligible rows must not change while the nodes do not.
    /// </summary>
    public int Choose(NodeTable table, in NodeScan scan, ReadOnlySpan<byte> eligible)
    {
        if (_validFor != (table.AttributesVersion, table.CapacityVersion, scan.State))
        {
            _validFor = (table.AttributesVersion, table.CapacityVersion, scan.State);
            _seenAt = -1;
            _calledAt = -1;
            var chunkCount = (table.RowCount + ChunkRows - 1) / ChunkRows;
            if (_rows.Length != chunkCount)
            {
                _scores = new long[chunkCount];
                _rows = new int[chunkCount];
            }
        }

        // If much changed since the last call, the same is likely before the next one, so caching does not pay off.
        var isRare = !table.HasChangeLogSince(_calledAt)
            || (table.ChangeCount - _calledAt) * scan.RowsPerChange >= table.RowCount;
        var isCurrent = _seenAt == _calledAt;
        _calledAt = table.ChangeCount;
        if (isRare) return scan.ChooseOfAll(table, eligible);
        if (isCurrent) ApplyChanges(table, scan, eligible);
        else ScanAll(table, scan, scan.Prefilter(table, eligible));
        _seenAt = table.ChangeCount;
        while (_rows[_bestChunk] == Unknown)
        {
            var bound = _scores[_bestChunk];
            ScanChunk(_bestChunk, table, scan, eligible);
            if (_scores[_bestChunk] != bound) FindBestChunk();
        }

        return _rows[_bestChunk];
    }

    private void ApplyChanges(NodeTable table, in NodeScan scan, ReadOnlySpan<byte> eligible)
    {
        foreach (var row in table.ChangedSince(_seenAt))
        {
            var chunk = row / ChunkRows;
            var score = RowBits.Has(eligible, row) ? scan.ScoreOf(row) : long.MaxValue;
            if (score < _scores[chunk] || (score == _scores[chunk] && row <= _rows[chunk]))
            {
                var least = _scores[_bestChunk];
                if (score < least || (score == least && chunk < _bestChunk)) _bestChunk = chunk;
                _scores[chunk] = score;
                _rows[chunk] = row;
            }
            else if (row == _rows[chunk]) _rows[chunk] = Unknown;
        }
    }

    // The prefilter keeps the best of every 64 rows, and therefore of every chunk.
    private void ScanAll(NodeTable table, in NodeScan scan, ReadOnlySpan<byte> filtered)
    {
        for (var chunk = 0; chunk < _rows.Length; chunk++) ScanChunk(chunk, table, scan, filtered);
        FindBestChunk();
    }

    private void FindBestChunk() => _bestChunk = _scores.AsSpan().IndexOf(_scores.Min());

    private void ScanChunk(int chunk, NodeTable table, in NodeScan scan, ReadOnlySpan<byte> eligible) => _rows[chunk] =
        scan.Choose(eligible, chunk * ChunkRows, Math.Min((chunk + 1) * ChunkRows, table.RowCount), out _scores[chunk]);
}
