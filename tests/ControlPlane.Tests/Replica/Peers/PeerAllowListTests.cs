using ControlPlane.Raft;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica;
using ControlPlane.Replica.Disks;
using ControlPlane.Replica.Messages;
using ControlPlane.Replica.Peers;
using ControlPlane.Tests.Wal.Storage;
using ControlPlane.Wal.Members;

namespace ControlPlane.Tests.Replica.Peers;

/// <summary>Tests which connections a member accepts.</summary>
public sealed class PeerAllowListTests
{
    private static readonly Member Other = new(new ReplicaId(2), "s2", "a:2");
    private static readonly Configuration WithoutDisks = Configuration.Of(
        [new Member(new ReplicaId(1), "s1", "a:1"), Other]);
    private static readonly Configuration WithDisks = Configuration.Of(
        [new Member(new ReplicaId(1), "s1", "a:1"), Other with { DiskId = 77 }]);
    private static readonly MemberIdentity Self = new(Guid.NewGuid(), 1, "s1");

    [Theory]
    [InlineData(ConnectionKind.Join)]
    [InlineData(ConnectionKind.Messages)]
    public void A_member_that_just_started_detects_a_wiped_peer_from_its_log(object kind)
    {
        // The log has the disk IDs, but the member does not know yet that they are committed.
        var allowList = new PeerAllowList(Self, WithDisks, new PeerDiskIds(new FakeDisk()));
        allowList.Update(newest: WithDisks, committed: WithoutDisks);

        Assert.Equal(
            ConnectionRejection.DataLost, allowList.Authorize(HelloFrom(disk: 78, (ConnectionKind)kind)).Rejection);
        Assert.Equal(
            ConnectionRejection.None, allowList.Authorize(HelloFrom(disk: 77, (ConnectionKind)kind)).Rejection);
    }

    [Fact]
    public void A_peer_before_the_previous_release_is_rejected_at_any_floor_but_not_made_to_exit()
    {
        var allowList = new PeerAllowList(Self, WithDisks, new PeerDiskIds(new FakeDisk()));
        var hello = HelloFrom(disk: 77, ConnectionKind.Messages);
        Assert.Equal(ConnectionRejection.None, RejectionOf(VersionLevel.Previous));
        Assert.Equal(ConnectionRejection.Other, RejectionOf(VersionLevel.Previous - 1));

        ConnectionRejection RejectionOf(int level) =>
            allowList.Authorize(hello with { Caller = hello.Caller with { Level = level } }).Rejection;
    }

    private static Hello HelloFrom(ulong disk, ConnectionKind kind) =>
        new(
            Hello.CurrentVersion, Self.ClusterId, Other.Id, new ReplicaId(1), kind,
            new PeerInfo(Other.Name, disk, VersionLevel.Current), Other.PeerAddress);
}
