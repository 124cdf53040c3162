using System.Collections.Immutable;
using ControlPlane.Raft;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>This member's last move.</summary>
/// <param name="Seeds">Addresses of other members that the configuration may lack.</param>
internal sealed record OwnMove(string Address, long Number, bool IsRecorded, ImmutableArray<string> Seeds);

/// <summary>A peer's last move that this member has accepted.</summary>
/// <param name="Recorded">The peer's address in the configuration, as last seen while the move applied.</param>
internal sealed record AcceptedMove(string Address, long Number, RaftPosition After, string Recorded)
{
    /// <summary>Whether a later change of the configuration has replaced it. Its number still counts.</summary>
    public bool IsVoid { get; init; }
}

/// <summary>The durable part of an <see cref="AddressBook"/>.</summary>
internal sealed record KnownMoves(OwnMove? Own, ImmutableDictionary<ReplicaId, AcceptedMove> Accepted)
{
    public static KnownMoves None { get; } = new(null, []);
}

/// <summary>The state of this member's announcement.</summary>
/// <param name="Targets">The addresses to send it to.</param>
/// <param name="Unconfirmed">The members whose acceptance is missing, with their last verdict.</param>
internal sealed record MoveProgress(
    MoveAnnouncement Announcement, ImmutableArray<string> Targets,
    ImmutableDictionary<ReplicaId, MoveVerdict> Unconfirmed);

/// <summary>The addresses of members that have moved. The replica loop writes it, and any thread may read it.</summary>
internal sealed class AddressBook(KnownMoves moves)
{
    private volatile KnownMoves _moves = moves;
    private volatile ImmutableDictionary<ReplicaId, string> _routes = [];
    private volatile MoveProgress? _progress;
    private volatile bool _isHeld;

    public KnownMoves Moves { get => _moves; set => _moves = value; }

    /// <summary>The only address of each moved peer, which takes precedence over the configuration.</summary>
    public ImmutableDictionary<ReplicaId, string> Routes { get => _routes; set => _routes = value; }

    /// <summary>Null if this member has nothing to announce.</summary>
    public MoveProgress? Progress { get => _progress; set => _progress = value; }

    /// <summary>Whether this member has moved, and may not take part in Raft yet.</summary>
    public bool IsHeld { get => _isHeld; set => _isHeld = value; }

    public string AddressOf(Member member) => Routes.GetValueOrDefault(member.Id, member.PeerAddress);

    /// <summary>Returns false if the peer has moved to another address, so that the caller is a copy of it.</summary>
    public bool Admits(ReplicaId peer, string address) => !Routes.TryGetValue(peer, out var only) || only == address;
}
