using ControlPlane.Raft;
using ControlPlane.Replica.Core;

namespace ControlPlane.Tests.Replica.Core;

public sealed class SnapshotPolicyTests
{
    private readonly SnapshotPolicy _policy = new(
        ReplicaCoreOptions.Default with
        {
            SnapshotEntries = 100,
            SnapshotBytes = 1_000,
            KeptEntries = 50,
            KeptBytes = 800
        });
    private ulong _index;

    [Fact]
    public void A_snapshot_is_due_after_enough_entries_or_enough_bytes()
    {
        Apply(99, 1);
        Assert.False(_policy.IsDue);
        Apply(1, 1);
        Assert.True(_policy.IsDue);
        _policy.OnSaveStarted();
        Assert.False(_policy.IsDue);
        _policy.OnSaveFailed();
        Apply(9, 100);
        Assert.False(_policy.IsDue);
        Apply(1, 100);
        Assert.True(_policy.IsDue);
    }

    [Fact]
    public void After_a_large_snapshot_the_next_waits_for_half_as_many_bytes()
    {
        _policy.OnSaveStarted();
        _policy.OnSaved(new LogIndex(0), 20_000);
        Apply(99, 100);
        Assert.False(_policy.IsDue);
        Apply(1, 100);
        Assert.True(_policy.IsDue);
    }

    [Fact]
    public void Small_entries_are_kept_by_their_number_and_large_ones_by_their_bytes()
    {
        Apply(100, 1);
        _policy.OnSaveStarted();
        Assert.Equal(50UL, _policy.OnSaved(new LogIndex(100), 100).Value);

        Apply(100, 100);
        _policy.OnSaveStarted();
        // 800 bytes are eight entries, and their step may include one more.
        Assert.InRange(_policy.OnSaved(new LogIndex(200), 100).Value, 190UL, 192UL);
    }

    [Fact]
    public void The_log_is_never_compacted_past_the_snapshot()
    {
        Apply(10, 1);
        _policy.OnSaveStarted();
        // Many entries were applied while the snapshot was being written.
        Apply(100, 100);
        Assert.Equal(10UL, _policy.OnSaved(new LogIndex(10), 100).Value);
    }

    private void Apply(int count, long sizeBytes)
    {
        for (var i = 0; i < count; i++) _policy.OnApplied(new LogIndex(++_index), sizeBytes);
    }
}
