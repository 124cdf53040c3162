using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Steps;

namespace ControlPlane.Replica.Core;

/// <summary>Handles the inputs about moves, and filters those of peers by their address (ADR 247).</summary>
internal sealed class AddressMoves
{
    private readonly AddressBook _book;
    private readonly PeerMoves _peers;
    private readonly PendingMove? _own;

    public AddressMoves(RaftNode node, ReplicaCoreOptions options)
    {
        _book = options.Addresses ?? new AddressBook(KnownMoves.None);
        _peers = new PeerMoves(node, options, _book);
        _peers.UpdateRoutes();
        if (_book.Moves.Own is not null) _own = new PendingMove(node, _book, _peers);
    }

    /// <inheritdoc cref="AddressBook.IsHeld"/>
    public bool IsHeld => _book.IsHeld;

    /// <summary>Returns true if the input was handled or dropped, and false if the caller must handle it.</summary>
    public bool Intercept(ReplicaInput input, Effects effects)
    {
        switch (input)
        {
            case ReplicaInput.FromPeer { Message: var message, Address: var address }:
                if (address is not null && !_peers.TryAdmit(message.From, address)) return true;
                return _own?.Allows(message) == false;
            case ReplicaInput.SnapshotReceived or ReplicaInput.Campaign:
                return IsHeld;
            case ReplicaInput.MoveAnnounced(var move, var complete):
                complete(_peers.Receive(move, effects));
                return true;
            case ReplicaInput.MoveResponded(var response):
                _own?.Receive(response, effects);
                return true;
            case ReplicaInput.Tick:
                _peers.Tick();
                if (_book.Progress is not null) _own!.Tick(effects);
                return false;
            default:
                return false;
        }
    }

    /// <summary>Call it after the inputs of an iteration, which may have changed the configuration.</summary>
    public void UpdateRoutes()
    {
        if (!_book.Moves.Accepted.IsEmpty) _peers.UpdateRoutes();
    }
}
