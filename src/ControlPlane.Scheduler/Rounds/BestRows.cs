using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Packing;

namespace ControlPlane.Scheduler.Rounds;

/// <summary>The best row of each chunk of nodes for one class of pods. The answer is that of a look at every node, but
/// only rows that have changed since the last look are read, and chunks that may hold the best.</summary>
internal sealed class BestRows
{
    // Few enough to look at again, many enough that the chunks of a large cluster are few.
    private const int ChunkRows = 128;

    // In the place of a row: the chunk's best row has become worse, and no row of it is better than the score.
    private const int Unknown = -2;

    private long[] _scores = [];
    private int[] _rows = [];
    private (int Facts, long Capacity, PlainPackingState State) _validFor = (-1, -1, default);

    // The first of the chunks with the least score.
    private int _bestChunk;

    // The changes of the table when the chunks were brought up to date, and when any look came last.
    private long _seenAt;
    private long _lookedAt;

    /// <summary>Chooses among all rows. Request and eligible rows must be the same each time, as long as the nodes
    /// are.</summary>
    public int Choose(NodeTable table, in PodLook look, ReadOnlySpan<byte> eligible)
    {
        if (_validFor != (table.FactsVersion, table.CapacityVersion, look.State))
        {
            _validFor = (table.FactsVersion, table.CapacityVersion, look.State);
            (_seenAt, _lookedAt) = (-1, -1);
            var chunkCount = (table.RowCount + ChunkRows - 1) / ChunkRows;
            if (_rows.Length != chunkCount) (_scores, _rows) = (new long[chunkCount], new int[chunkCount]);
        }

        // When much has changed since the last look, so it will have by the next: there is no use in remembering.
        var isRare = !table.KnowsChangesSince(_lookedAt)
            || (table.ChangeCount - _lookedAt) * look.RowsPerChange >= table.RowCount;
        var isCurrent = _seenAt == _lookedAt;
        _lookedAt = table.ChangeCount;
        if (isRare) return look.ChooseOfAll(table, eligible);
        if (isCurrent) FollowChanges(table, look, eligible);
        else LookAtAll(table, look, look.Sift(table, eligible));
        _seenAt = table.ChangeCount;
        while (_rows[_bestChunk] == Unknown)
        {
            var bound = _scores[_bestChunk];
            LookAt(_bestChunk, table, look, eligible);
            if (_scores[_bestChunk] != bound) FindBestChunk();
        }

        return _rows[_bestChunk];
    }

    private void FollowChanges(NodeTable table, in PodLook look, ReadOnlySpan<byte> eligible)
    {
        foreach (var row in table.ChangedSince(_seenAt))
        {
            var chunk = row / ChunkRows;
            var score = RowBits.Has(eligible, row) ? look.ScoreOf(row) : long.MaxValue;
            if (score < _scores[chunk] || (score == _scores[chunk] && row <= _rows[chunk]))
            {
                var least = _scores[_bestChunk];
                if (score < least || (score == least && chunk < _bestChunk)) _bestChunk = chunk;
                (_scores[chunk], _rows[chunk]) = (score, row);
            }
            else if (row == _rows[chunk]) _rows[chunk] = Unknown;
        }
    }

    // The sieve leaves the best of every 64 rows, and so of every chunk.
    private void LookAtAll(NodeTable table, in PodLook look, ReadOnlySpan<byte> sifted)
    {
        for (var chunk = 0; chunk < _rows.Length; chunk++) LookAt(chunk, table, look, sifted);
        FindBestChunk();
    }

    private void FindBestChunk() => _bestChunk = _scores.AsSpan().IndexOf(_scores.Min());

    private void LookAt(int chunk, NodeTable table, in PodLook look, ReadOnlySpan<byte> eligible) => _rows[chunk] =
        look.Choose(eligible, chunk * ChunkRows, Math.Min((chunk + 1) * ChunkRows, table.RowCount), out _scores[chunk]);
}
