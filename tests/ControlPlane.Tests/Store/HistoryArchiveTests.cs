using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using ControlPlane.Store.Watches;
using static ControlPlane.Tests.Store.Keys;

namespace ControlPlane.Tests.Store;

/// <summary>Tests the faults and costs of archived history. The model tests check its contents.</summary>
public sealed class HistoryArchiveTests : IDisposable
{
    private const int RevisionCount = 400;

    private readonly StoreState _state = new();
    private readonly TestArchive _archive = new();

    public HistoryArchiveTests()
    {
        _state.SetHistoryChunkCapacity(4);
        for (var revision = 1; revision <= RevisionCount; revision++) _state.Run(Put("a", $"password{revision}"));
    }

    public void Dispose() => _archive.Dispose();

    [Fact]
    public void A_full_disk_loses_nothing_and_archiving_resumes()
    {
        var view = _state.View;
        _archive.IsFull = true;
        Assert.Throws<IOException>(() => _archive.Drain(_state));
        RequireReadableFrom(1, view);
        Assert.Equal(0, _archive.ReadCount);

        _archive.IsFull = false;
        _archive.Drain(_state);
        RequireReadableFrom(1, view);
        Assert.NotEqual(0, _archive.ReadCount);
    }

    [Fact]
    public void The_files_have_no_plaintext()
    {
        _archive.Drain(_state);
        Assert.NotEmpty(_archive.Files);
        Assert.All(_archive.Files, file => Assert.Equal(-1, file.ToArray().AsSpan().IndexOf("password"u8)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Damaged_history_is_reported_as_compacted_and_later_history_stays_readable(bool isTruncated)
    {
        _archive.Drain(_state);
        var file = _archive.Files[0];
        if (isTruncated) file.SetLength(file.Length - 1);
        else file.GetBuffer()[file.Length - 1] ^= 1;

        Assert.Null(_state.View.At(new Revision(1)));
        var cursor = Revision.Zero;
        while (_state.View.ReadChanges(cursor, 100) is ChangesOutcome.Read read)
        {
            Assert.Equal(cursor.Next, read.Changes[0].Revision);
            cursor = read.Through;
        }

        var lost = Assert.IsType<ChangesOutcome.Compacted>(_state.View.ReadChanges(cursor, 1));
        Assert.Equal(cursor.Value + 4, lost.Floor.Value);
        RequireReadableFrom(lost.Floor.Value, _state.View);
        Assert.Single(_archive.Problems);
    }

    [Fact]
    public void A_compaction_frees_files_and_an_earlier_view_reports_it()
    {
        _archive.Drain(_state);
        var earlier = _state.View;
        var fileCount = _archive.Files.Count;
        _state.Apply(new Compact(new Revision(301)));
        _archive.Drain(_state);
        Assert.InRange(_archive.Files.Count, 1, fileCount / 2);
        RequireReadableFrom(301, _state.View);
        Assert.IsType<ChangesOutcome.Compacted>(earlier.ReadChanges(Revision.Zero, 1));

        _state.Apply(new Compact(new Revision(RevisionCount)));
        _archive.Drain(_state);
        Assert.Empty(_archive.Files);
        Assert.Empty(_archive.Problems);
    }

    [Fact]
    public void Only_the_first_page_of_a_list_rebuilds_its_revision()
    {
        _archive.Drain(_state);
        Assert.True(_state.View.NeedsRebuildAt(new Revision(2)));
        Assert.False(_state.View.NeedsRebuildAt(new Revision(RevisionCount - 1)));
        Assert.Equal("a=password2", _state.View.At(new Revision(2))!.Line());
        Assert.False(_state.View.NeedsRebuildAt(new Revision(2)));
        var reads = _archive.ReadCount;
        _state.Run(Put("b", "later"));
        Assert.Equal("a=password2", _state.View.At(new Revision(2))!.Line());
        Assert.InRange(_archive.ReadCount - reads, 0, 1);
    }

    private static void RequireReadableFrom(long first, StoreView view)
    {
        for (long revision = RevisionCount - 1; revision >= first; revision--)
        {
            Assert.Equal($"a=password{revision}", view.At(new Revision(revision))!.Line());
            var read = Assert.IsType<ChangesOutcome.Read>(view.ReadChanges(new Revision(revision), 1));
            Assert.Equal($"password{revision}", Text(Assert.Single(read.Changes).Previous!.Value));
        }
    }
}
