using ControlPlane.Raft;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Messages;
using ControlPlane.Replica.Core;

namespace ControlPlane.Tests.Replica.Core;

public sealed class OutboxTests
{
    private static readonly ReplicaId Self = new(1);
    private static readonly ReplicaId Peer = new(2);
    private static readonly Term Now = new(3);

    [Fact]
    public void A_commit_update_is_superseded_by_the_following_append() =>
        Assert.Equal([1], Sent(Conveying(commit: 5, previous: 9), Carrying(commit: 5, previous: 9)));

    [Fact]
    public void The_last_acknowledgment_supersedes_earlier_ones() =>
        Assert.Equal([2], Sent(Accepted(4), Accepted(6), Accepted(9)));

    [Fact]
    public void Messages_that_are_not_superseded_are_sent()
    {
        Assert.Equal([0, 1], Sent(Conveying(commit: 5, previous: 8), Carrying(commit: 5, previous: 9)));
        Assert.Equal([0, 1], Sent(Carrying(commit: 5, previous: 9), Carrying(commit: 5, previous: 9)));
        Assert.Equal([0, 1], Sent(Accepted(9), Accepted(6)));
        Assert.Equal([0, 1], Sent(Accepted(4), Accepted(9) with { To = new ReplicaId(7) }));
        Assert.Equal([0, 1], Sent(Accepted(4), Accepted(9) with { Term = Now.Next }));
        Assert.Equal(
            [0, 1],
            Sent(
                new Heartbeat(Self, Peer, Now, new LogIndex(5), 2),
                new Heartbeat(Self, Peer, Now, new LogIndex(4), 3)));
    }

    private static Append Conveying(ulong commit, ulong previous) =>
        new(Self, Peer, Now, new LogIndex(previous), Now, [], new LogIndex(commit));

    private static Append Carrying(ulong commit, ulong previous) =>
        Conveying(commit, previous) with
        {
            Entries = [new Entry(Now, new LogIndex(previous + 1), EntryKind.NoOp, default)],
        };

    private static AppendAccepted Accepted(ulong match) => new(Self, Peer, Now, new LogIndex(match));

    private static int[] Sent(params List<Message> messages) =>
        [.. Enumerable.Range(0, messages.Count).Where(index => !Outbox.IsSuperseded(messages, index))];
}
