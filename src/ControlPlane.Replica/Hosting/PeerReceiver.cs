using ControlPlane.Raft;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Messages;
using ControlPlane.Replica.Peers;

namespace ControlPlane.Replica.Hosting;

/// <summary>Serves the connections that peers have opened, and posts what they carry to the replica loop.</summary>
/// <param name="post">Enqueues an input. Returns false if the member is stopping or was expelled.</param>
internal sealed class PeerReceiver(
    ReplicaId self, HostIO io, PeerAllowList allowList, MembershipFiles files,
    Func<ReplicaInput, CancellationToken, ValueTask<bool>> post)
{
    public async Task ServeAsync(Stream stream, Hello hello, CancellationToken cancellationToken)
    {
        if (hello.Kind == ConnectionKind.Move)
        {
            await RespondToMoveAsync(stream, hello, cancellationToken);
            return;
        }

        io.RecordPeerAddress(hello.From, hello.Address);
        if (!await post(new ReplicaInput.PeerConnected(hello.From, hello.Caller), cancellationToken)) return;
        if (hello.Kind == ConnectionKind.Snapshot)
        {
            var received = await SnapshotTransfer.ReceiveAsync(stream, io.Disk, io.PartialSnapshots, cancellationToken);
            if (!await post(new ReplicaInput.SnapshotReceived(received), cancellationToken)) return;
            await SnapshotTransfer.ConfirmAsync(stream, cancellationToken);
            return;
        }

        await using var interrupt = cancellationToken.Register(() => PeerStream.ShutDown(stream));
        await DedicatedThread.RunAsync("raft-receive", () => Receive(new FrameReader(stream), hello));
    }

    private async Task RespondToMoveAsync(Stream stream, Hello hello, CancellationToken cancellationToken)
    {
        if (await Frame.ReadAsync(stream, cancellationToken) is not { } frame) return;
        var move = MoveCodec.DecodeAnnouncement(frame);
        if (move.Member != hello.From || move.Address != hello.Address || !PeerAddress.IsReachable(move.Address))
        {
            throw new InvalidDataException($"peer {hello.From} announced an address that is not its own");
        }

        // A copy of this member can be told that this one listens here.
        if (move.Member == self) return;
        var decided = new TaskCompletionSource<MoveResponse?>(TaskCreationOptions.RunContinuationsAsynchronously);
        if (!await post(new ReplicaInput.MoveAnnounced(move, decided.SetResult), cancellationToken)) return;
        if (await decided.Task.WaitAsync(cancellationToken) is not { } response) return;
        files.SaveMoves();
        await Frame.WriteAsync(stream, MoveCodec.Encode(response), cancellationToken);
        await stream.FlushAsync(cancellationToken);
    }

    private void Receive(FrameReader frames, Hello hello)
    {
        while (frames.Read() is { } payload)
        {
            var message = PeerCodec.Decode(payload);
            if (message.From != hello.From || message.To != self
                || message is PeerMessage.Consensus { Message: Raft.Messages.InstallSnapshot })
            {
                throw new InvalidDataException(
                    $"peer {hello.From} sent a message that does not belong on this connection");
            }

            // Disconnect a member that was removed or has moved while connected. It learns why when it reconnects.
            if (allowList.Committed.Removed.Contains(hello.From)) return;
            if (!files.Book.Admits(hello.From, hello.Address)) return;
            var posting = post(new ReplicaInput.FromPeer(message) { Address = hello.Address }, CancellationToken.None);
            var isPosted = posting.IsCompleted ? posting.Result : posting.AsTask().GetAwaiter().GetResult();
            if (!isPosted) return;
        }
    }
}
