using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Wal.Members;
using ControlPlane.Wal.Storage;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Hosting;

/// <summary>Persists the address book and the <see cref="MemberRecord"/>. Thread-safe. The writes block.</summary>
internal sealed class MembershipFiles
{
    private readonly Lock _gate = new();
    private readonly ReplicaOptions _options;
    private readonly MemberIdentity _self;
    private readonly IStorageDirectory _directory;
    private KnownMoves _saved;
    private volatile IReadOnlyList<PeerAddress> _peers = [];

    public MembershipFiles(ReplicaOptions options, MemberIdentity self, IStorageDirectory directory)
    {
        _options = options;
        _self = self;
        _directory = directory;
        _saved = MovesFile.Read(directory);

        // A member that is started elsewhere by hand has not announced that address.
        var isAtOwnAddress = _saved.Own is null || _saved.Own.Address == (options.PeerAdvertise ?? options.PeerListen);
        Book = new AddressBook(isAtOwnAddress ? _saved : _saved with { Own = null });
    }

    public AddressBook Book { get; }

    /// <summary>The other members, for the next <see cref="TrySave"/>.</summary>
    public IReadOnlyList<PeerAddress> Peers { get => _peers; set => _peers = value; }

    /// <summary>Makes the book's present moves durable.</summary>
    /// <exception cref="IOException">The disk is full or has failed.</exception>
    public void SaveMoves()
    {
        lock (_gate)
        {
            var moves = Book.Moves;
            if (!ReferenceEquals(moves, _saved)) MovesFile.Write(_directory, moves);
            _saved = moves;
        }
    }

    /// <summary>Writes both files, and only logs a failure. A member that never had a peer gets no record.</summary>
    public void TrySave()
    {
        try
        {
            SaveMoves();
            lock (_gate)
            {
                if (_options.RecordPath is not { } path || (Peers.Count == 0 && !File.Exists(path))) return;
                new MemberRecord(_self.ClusterId, new MemberId(_self.MemberId), Peers).Write(path);
            }
        }
        catch (Exception problem) when (problem is IOException or UnauthorizedAccessException)
        {
            _options.Logger.LogWarning("cannot save the members' addresses: {Problem}", problem.Message);
        }
    }
}
