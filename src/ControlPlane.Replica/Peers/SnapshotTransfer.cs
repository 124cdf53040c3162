using System.Buffers.Binary;
using ControlPlane.Raft.Messages;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Disks;
using ControlPlane.Replica.Messages;
using ControlPlane.Replica.Turns;
using ControlPlane.Wal.Snapshots;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Peers;

/// <summary>
/// The snapshot transfer protocol, which uses its own connection so that heartbeats and appends are not blocked. The
/// sender writes the Raft message and the file's fingerprint. The receiver responds with its resume offset, gets the
/// remaining chunks, and confirms completion.
/// </summary>
internal static class SnapshotTransfer
{
    // Small enough to arrive within the timeout at 2 KB/s, and large enough that framing costs 0.05%.
    private const int PieceSizeBytes = 16 << 10;

    private const byte StillChecking = 0;
    private const byte Whole = 1;

    // The timeout is per chunk, because a large snapshot on a slow link can take arbitrarily long.
    private static readonly TimeSpan PieceTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan CheckingInterval = TimeSpan.FromSeconds(2);

    /// <param name="stands">Called with the receiver's resume offset when the transfer starts.</param>
    /// <exception cref="IOException">The transfer failed.</exception>
    public static async Task SendAsync(
        Stream stream, InstallSnapshot message, SnapshotReader snapshot, Action<long> stands,
        CancellationToken cancellationToken)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        patience.CancelAfter(PieceTimeout);
        await Frame.WriteAsync(stream, PeerCodec.Encode(new PeerMessage.Consensus(message)), patience.Token);
        await Frame.WriteAsync(stream, SnapshotLabel.Of(snapshot).Encode(), patience.Token);
        await stream.FlushAsync(patience.Token);
        var known = await Frame.ReadAsync(stream, patience.Token)
            ?? throw new IOException("the receiver did not send a resume offset");
        if (known.Length != sizeof(long)) throw new InvalidDataException($"an offset has 8 bytes, not {known.Length}");
        var piece = new byte[PieceSizeBytes];
        var offset = BinaryPrimitives.ReadInt64LittleEndian(known);
        stands(offset);
        while (offset < snapshot.FileLength)
        {
            patience.CancelAfter(PieceTimeout);
            var read = snapshot.ReadFile(offset, piece);
            if (read == 0) throw new IOException("the snapshot file was truncated");
            await Frame.WriteAsync(stream, piece.AsMemory(0, read), patience.Token);
            offset += read;
        }

        await stream.FlushAsync(patience.Token);
        // The receiver verifies and decodes the whole file before it confirms, and sends keepalives meanwhile.
        while (true)
        {
            patience.CancelAfter(PieceTimeout);
            var word = await Frame.ReadAsync(stream, patience.Token)
                ?? throw new IOException("the receiver did not confirm the snapshot");
            if (word is [Whole]) return;
        }
    }

    /// <summary>Receives, verifies and decodes a snapshot. Durable on return.</summary>
    /// <exception cref="InvalidDataException">The received data is not a valid snapshot transfer.</exception>
    public static async Task<ReceivedSnapshot> ReceiveAsync(
        Stream stream, MemberDisk disk, SnapshotReception reception, CancellationToken cancellationToken)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        patience.CancelAfter(PieceTimeout);
        var first = PeerCodec.Decode(await NextAsync(stream, patience.Token));
        if (first is not PeerMessage.Consensus { Message: InstallSnapshot message })
        {
            throw new InvalidDataException("a snapshot transfer must start with InstallSnapshot");
        }

        var label = SnapshotLabel.Decode(await NextAsync(stream, patience.Token));
        try
        {
            using var receiver = await FillAsync(stream, reception, label, patience);
            // Verifying a large file takes longer than the sender's timeout, so send keepalives.
            var completing = Task.Run(
                () => new ReceivedSnapshot(message, disk.Take(receiver, message.Snapshot)), CancellationToken.None);
            while (await Task.WhenAny(completing, Task.Delay(CheckingInterval, CancellationToken.None)) != completing)
            {
                await SayAsync(stream, StillChecking, completing, cancellationToken);
            }

            return await completing;
        }
        catch (Exception problem) when (problem is DamagedException or StorageFullException)
        {
            throw new InvalidDataException(problem.Message, problem);
        }
    }

    public static async Task ConfirmAsync(Stream stream, CancellationToken cancellationToken)
    {
        await Frame.WriteAsync(stream, new[] { Whole }, cancellationToken);
        await stream.FlushAsync(cancellationToken);
    }

    // If the sender has disconnected, still wait for the work: the file is complete, and its receiver must not be
    // disposed while in use.
    private static async Task SayAsync(Stream stream, byte word, Task work, CancellationToken cancellationToken)
    {
        try
        {
            await Frame.WriteAsync(stream, new[] { word }, cancellationToken);
            await stream.FlushAsync(cancellationToken);
        }
        catch (Exception gone) when (gone is IOException or OperationCanceledException)
        {
            await work;
        }
    }

    private static async Task<SnapshotReceiver> FillAsync(
        Stream stream, SnapshotReception reception, SnapshotLabel label, CancellationTokenSource patience)
    {
        var receiver = reception.Take(label);
        try
        {
            var known = new byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(known, receiver.Received);
            await Frame.WriteAsync(stream, known, patience.Token);
            await stream.FlushAsync(patience.Token);
            while (receiver.Received < label.LengthBytes)
            {
                patience.CancelAfter(PieceTimeout);
                var piece = await NextAsync(stream, patience.Token);
                Invariant.That(receiver.TryWrite(receiver.Received, piece));
            }

            return receiver;
        }
        catch (StorageFullException)
        {
            // Delete the partial file to free the space that it uses.
            receiver.Dispose();
            throw;
        }
        catch
        {
            reception.Keep(label, receiver);
            throw;
        }
    }

    private static async Task<byte[]> NextAsync(Stream stream, CancellationToken cancellationToken) =>
        await Frame.ReadAsync(stream, cancellationToken)
            ?? throw new InvalidDataException("the connection closed before the snapshot was complete");
}
