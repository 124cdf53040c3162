using System.Collections.Concurrent;
using ControlPlane.Raft;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Wal.Members;

namespace ControlPlane.Replica.Peers;

/// <summary>
/// Decides which members may connect. Uses only the committed configuration, because an uncommitted one can be rolled
/// back, and a member that is rejected as removed never reconnects.
/// </summary>
internal sealed class PeerAllowList(MemberIdentity self, Configuration newest, PeerDiskIds diskIds)
{
    private readonly ConcurrentDictionary<ReplicaId, bool> _dataLost = [];
    private volatile Configuration _committed = newest;
    private volatile Configuration _newest = newest;

    public Configuration Committed => _committed;

    public AddressBook Addresses { get; init; } = new(KnownMoves.None);

    /// <summary>Returns whether the member's last handshake had another disk ID.</summary>
    public bool HasLostData(ReplicaId member) => _dataLost.GetValueOrDefault(member);

    /// <param name="newest">
    /// The latest configuration in the log. A member that just started does not yet know whether it is committed.
    /// </param>
    /// <param name="committed">The latest committed configuration.</param>
    public void Update(Configuration newest, Configuration committed)
    {
        _newest = newest;
        _committed = committed;
    }

    /// <summary>
    /// Accepts or rejects a handshake. May write to disk, because a new peer's disk ID is persisted before it is
    /// accepted.
    /// </summary>
    public HelloResponse Authorize(Hello hello)
    {
        if (hello.Version != Hello.CurrentVersion)
        {
            return new HelloResponse(
                ConnectionRejection.Other,
                $"this member uses peer protocol version {Hello.CurrentVersion}, not {hello.Version}; run the " +
                "same version on both");
        }

        if (!Enum.IsDefined(hello.Kind))
        {
            return new HelloResponse(ConnectionRejection.Other, $"unknown kind of connection: {(int)hello.Kind}");
        }

        var group = _committed;
        if (hello.Caller.Level < group.VersionFloor)
        {
            return new HelloResponse(ConnectionRejection.BinaryTooOld,
                $"the cluster's version floor is {group.VersionFloor}, the binary of {hello.Caller.Name} supports " +
                $"{hello.Caller.Level}; start it with the newer binary");
        }

        // Not BinaryTooOld, at which the peer would exit: one new server must not stop a whole cluster.
        if (hello.Caller.Level < VersionLevel.Previous)
        {
            return new HelloResponse(ConnectionRejection.Other,
                $"{hello.Caller.Name} has version level {hello.Caller.Level}, and this member runs only beside level " +
                $"{VersionLevel.Previous} or later; stop all servers, and start them with the newer binary");
        }

        return hello.Kind == ConnectionKind.Join ? AuthorizeJoin(hello, group) : AuthorizeMember(hello, group);
    }

    /// <summary>
    /// Returns the identity under which a joining server was added. Matches by name, or by address if it was added
    /// without a name.
    /// </summary>
    public JoinResponse? FindJoinResponse(Hello hello) =>
        Find(hello, _committed) is { } member ? new JoinResponse(self.ClusterId, member.Id, _committed) : null;

    private static Member? Find(Hello hello, Configuration group) =>
        group.Members.FirstOrDefault(member => member.Name == hello.Caller.Name)
        ?? group.Members.FirstOrDefault(member => member.Name.Length == 0 && member.PeerAddress == hello.Address);

    // Also use an uncommitted entry: the disk ID that a member reported stays valid even if the entry is truncated.
    private ulong DiskInLog(ReplicaId id) => DiskIn(_committed, id) is not 0 and var disk ? disk : DiskIn(_newest, id);

    private static ulong DiskIn(Configuration group, ReplicaId id) =>
        group.Members.FirstOrDefault(member => member.Id == id)?.DiskId ?? 0;

    private HelloResponse CheckDisk(ReplicaId member, string name, bool isKnown)
    {
        _dataLost[member] = !isKnown;
        return isKnown ? HelloResponse.Accepted : new(ConnectionRejection.DataLost,
            $"the data of member {name} is gone: it connected with a different disk ID, so its votes and "
            + $"acknowledged entries are lost. {ReplacementAdvice.For(name)}");
    }

    private HelloResponse AuthorizeJoin(Hello hello, Configuration group)
    {
        if (Find(hello, group) is not { } member)
        {
            return new HelloResponse(ConnectionRejection.NotAdded,
                $"no member {hello.Caller.Name} was added to this cluster; first run `controlplane member add " +
                $"{hello.Caller.Name} --peer-address HOST:PORT`");
        }

        var known = DiskInLog(member.Id);
        if (known == 0) known = diskIds.DiskOf(member.Id);
        return CheckDisk(member.Id, hello.Caller.Name, isKnown: known == 0 || known == hello.Caller.DiskId);
    }

    private HelloResponse AuthorizeMember(Hello hello, Configuration group)
    {
        if (hello.ClusterId != self.ClusterId)
        {
            return new HelloResponse(
                ConnectionRejection.Other,
                $"this member belongs to cluster {self.ClusterId}, not {hello.ClusterId}; are the initial clusters " +
                "the same?");
        }

        if (hello.Kind != ConnectionKind.Move && hello.To.Value != self.MemberId)
        {
            return new HelloResponse(
                ConnectionRejection.Other, $"this is member {self.MemberId}, not {hello.To}; is the address right?");
        }

        if (group.Removed.Contains(hello.From))
        {
            return new HelloResponse(ConnectionRejection.Removed,
                $"member {hello.Caller.Name} ({hello.From}) was removed from the cluster; to bring this host back, " +
                "run `controlplane setup --replace-server`, or empty its data directory and add it as a new member");
        }

        if (hello.Kind != ConnectionKind.Move && !Addresses.Admits(hello.From, hello.Address))
        {
            return new HelloResponse(ConnectionRejection.Moved,
                $"member {hello.Caller.Name} has moved to {Addresses.Routes.GetValueOrDefault(hello.From)}; if that " +
                "host is only a copy, stop it, and run `controlplane setup --node-ip` with this host's address");
        }

        if (hello.Caller.DiskId == 0) return HelloResponse.Accepted;
        var known = DiskInLog(hello.From);
        var isKnown = known != 0 ? known == hello.Caller.DiskId : diskIds.TryRegister(hello.From, hello.Caller.DiskId);
        return CheckDisk(hello.From, hello.Caller.Name, isKnown);
    }
}
