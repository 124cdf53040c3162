using ControlPlane.Raft;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Messages;
using ControlPlane.Replica.Snapshots;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.Leases;
using ControlPlane.Store.States;

namespace ControlPlane.Tests.Replica.Snapshots;

/// <summary>Tests the snapshot content encoding against docs/internals/formats/snapshot-content.md.</summary>
public sealed class SnapshotCodecTests
{
    private static readonly SnapshotMetadata Mark = new(
        new LogIndex(9), new Term(2),
        Configuration.Of([new Member(new ReplicaId(1), "s1", "a:1")]) with { VersionFloor = VersionLevel.Current });

    [Fact]
    public void The_empty_state_has_the_documented_bytes()
    {
        var bytes = Write(new ReplicaState());
        Assert.Equal(32, bytes.Length);
        Assert.StartsWith(
            "18000000" + "9B03000000" + "00" + "CE80000000" + "C2" + "9090" + "00" + "CF", Convert.ToHexString(bytes));
        Assert.EndsWith("00000000", Convert.ToHexString(bytes));
    }

    [Fact]
    public void A_state_of_several_parts_is_read_back_with_its_sessions()
    {
        var state = Filled(300, 1000);
        var bytes = Write(state);
        var restored = Read(bytes);
        Assert.Equal(state.View.StateHash, restored.View.StateHash);
        Assert.Equal(state.View.Revision, restored.View.Revision);
        // A request that was applied before the snapshot is not applied again after it.
        Assert.Empty(restored.Apply(Entry(7, 0)));
        Assert.Single(restored.Apply(Entry(301, 0)));
        Assert.Equal(bytes, Write(Read(bytes)));
    }

    [Fact]
    public void Remaining_ttls_and_limits_are_preserved()
    {
        var state = new ReplicaState();
        Command[] commands =
        [
            new GrantLease(new LeaseId(5), 60), new GrantLease(new LeaseId(6), 60), new RenewLeases([new LeaseId(5)]),
            new CheckpointLeases([new LeaseCheckpoint(new ObservedLease(new LeaseId(6), 2), 40)]),
            new SetQuota(50_000), new SetAlarm(new Alarm(7, AlarmKind.NoSpace), IsRaised: true),
        ];
        for (var i = 0; i < commands.Length; i++) state.Apply(Entry(i + 1, commands[i]));

        var restored = Read(Write(state)).View.Head;

        Assert.Equal(state.View.Head.Leases, restored.Leases);
        Assert.Equal((3, 40), (restored.LeaseRenewals, restored.Leases[1].RemainingSeconds));
        Assert.Equal(50_000, restored.QuotaBytes);
        Assert.Equal([new Alarm(7, AlarmKind.NoSpace)], restored.Alarms);
    }

    [Fact]
    public void A_snapshot_of_version_1_is_read()
    {
        // Revision 3, floor 1, lease 5 with a TTL of 30 s, no sessions and no keys.
        var hash = StoreState.Restore(new StoreHead(new Revision(3), new Revision(1)), []).View.StateHash;
        var head = Convert.FromHexString($"970103019192051E9000CF{hash:x16}");
        var restored = Read([.. BitConverter.GetBytes(head.Length), .. head, 0, 0, 0, 0]).View;

        Assert.Equal((3, 1), (restored.Revision.Value, restored.CompactionFloor.Value));
        Assert.Equal(new Lease(new LeaseId(5), 30), Assert.Single(restored.Leases));
    }

    [Fact]
    public void Version_2_is_read_and_survives_being_written_again()
    {
        // Revision 3, floor 1, 7 renewals, lease 5 with 20 of 30 s left from renewal 6, quota 100, one alarm, and
        // requests 4 and 6 of member 9's second incarnation.
        var hash = StoreState.Restore(new StoreHead(new Revision(3), new Revision(1)), []).View.StateHash;
        var head = Convert.FromHexString(
            $"9A02030107" + "9194051E1406" + "64" + "91920901" + "91940902049204" + "06" + $"00CF{hash:x16}");
        var restored = Read([.. BitConverter.GetBytes(head.Length), .. head, 0, 0, 0, 0]);

        Assert.Equal(
            new Lease(new LeaseId(5), 30) { RemainingSeconds = 20, Renewal = 6 }, Assert.Single(restored.View.Leases));
        Assert.Equal((100, false), (restored.View.QuotaBytes, restored.View.Head.CountsOverhead));
        var session = Assert.Single(restored.CaptureImage(Mark).Sessions.Sessions);
        Assert.Equal([4UL, 6UL], session.Applied);

        var again = Read(Write(restored)).View;
        Assert.Equal((restored.View.FullStateHash, false), (again.FullStateHash, again.Head.CountsOverhead));
    }

    [Fact]
    public void Leases_fill_as_many_parts_as_they_need()
    {
        var store = new StoreState();
        store.CountOverhead();
        for (var id = 1; id <= 5_000; id++) store.Apply(new GrantLease(new LeaseId(long.MaxValue - id), 86_400));
        var bytes = Write(new ReplicaState(store, new SessionTable()));

        Assert.All(PartSizes(bytes), size => Assert.InRange(size, 1, 100_000));
        var restored = Read(bytes).View;
        Assert.Equal(
            (store.View.Head.Leases.Count, store.View.FullStateHash, store.View.LiveBytes),
            (restored.Head.Leases.Count, restored.FullStateHash, restored.LiveBytes));
    }

    [Fact]
    public void One_request_that_hangs_does_not_make_the_head_large()
    {
        var sessions = new SessionTable();
        for (ulong sequence = 2; sequence <= 1_000_000; sequence++)
        {
            sessions.TryAdd(new RequestId(new MemberId(1), 1, sequence, OldestOpen: 1));
        }

        var bytes = Write(new ReplicaState(new StoreState(), sessions));

        Assert.InRange(bytes.Length, 32, 100);
        var restored = Read(bytes).CaptureImage(Mark).Sessions;
        Assert.False(restored.TryAdd(new RequestId(new MemberId(1), 1, 777_777, OldestOpen: 1)));
        Assert.True(restored.TryAdd(new RequestId(new MemberId(1), 1, 1, OldestOpen: 1)));
    }

    [Fact]
    public void The_largest_part_that_is_written_is_read_and_a_larger_one_is_not_written()
    {
        const int probe = 1 << 20;
        var overhead = PartSizes(Write(WithValue(probe)))[1] - probe;
        var largest = SnapshotCodec.PartSizeBytesMax - overhead;
        var bytes = Write(WithValue(largest));
        Assert.Equal(SnapshotCodec.PartSizeBytesMax, PartSizes(bytes)[1]);
        Assert.Equal(1, Read(bytes).View.KeyCount);
        Assert.Contains(
            "67108865 bytes", Assert.Throws<InvalidDataException>(() => Write(WithValue(largest + 1))).Message);
    }

    [Fact]
    public void A_snapshot_truncated_anywhere_is_rejected()
    {
        var bytes = Write(Filled(10, 10));
        for (var length = 0; length < bytes.Length; length++)
        {
            Assert.Throws<InvalidDataException>(() => Read(bytes[..length]));
        }
    }

    [Fact]
    public void A_changed_value_fails_the_hash_check()
    {
        var bytes = Write(Filled(1, 10));
        var at = bytes.AsSpan().LastIndexOf((byte)'v');
        bytes[at] = (byte)'w';
        Assert.Contains("hash", Assert.Throws<InvalidDataException>(() => Read(bytes)).Message);
    }

    private static ReplicaState WithValue(int sizeBytes)
    {
        var store = new StoreState();
        store.Apply(new Transaction([], [new Operation.Put("a"u8.ToArray(), new byte[sizeBytes], LeaseId.None)], []));
        return new ReplicaState(store, new SessionTable());
    }

    private static List<int> PartSizes(byte[] snapshot)
    {
        var sizes = new List<int>();
        for (var at = 0; BitConverter.ToInt32(snapshot, at) is var size and > 0; at += 4 + size) sizes.Add(size);
        return sizes;
    }

    private static ReplicaState Filled(int count, int valueSizeBytes)
    {
        var state = new ReplicaState();
        for (var i = 1; i <= count; i++) Assert.Single(state.Apply(Entry(i, valueSizeBytes)));
        return state;
    }

    private static Entry Entry(int sequence, int valueSizeBytes)
    {
        var put = new Operation.Put(
            BitConverter.GetBytes(sequence), Enumerable.Repeat((byte)'v', valueSizeBytes).ToArray(), LeaseId.None);
        return Entry(sequence, new Transaction([], [put], []));
    }

    private static Entry Entry(int sequence, Command command)
    {
        var data = ProposalCodec.Encode(
            new MemberId(3), 1, 1, [new NumberedCommand((ulong)sequence, CommandCodec.Encode(command))]);
        return new Entry(new Term(1), new LogIndex((ulong)sequence), EntryKind.Command, data);
    }

    private static byte[] Write(ReplicaState state)
    {
        var stream = new MemoryStream();
        SnapshotCodec.Write(state.CaptureImage(Mark), stream.Write);
        return stream.ToArray();
    }

    private static ReplicaState Read(byte[] bytes)
    {
        var stream = new MemoryStream(bytes);
        return SnapshotCodec.Read(stream.Read);
    }
}
