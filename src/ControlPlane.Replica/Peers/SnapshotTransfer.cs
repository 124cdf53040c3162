using System.Buffers.Binary;
using ControlPlane.Raft.Messages;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Replica.Messages;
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
    private const int ChunkSizeBytes = 16 << 10;

    private const byte StillChecking = 0;
    private const byte Completed = 1;

    // The timeout is per chunk, because a large snapshot on a slow link can take arbitrarily long.
    private static readonly TimeSpan ChunkTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan CheckingInterval = TimeSpan.FromSeconds(2);

    /// <param name="onResumeOffset">Called with the receiver's resume offset when the transfer starts.</param>
    /// <exception cref="IOException">The transfer failed.</exception>
    public static async Task SendAsync(
        Stream stream, InstallSnapshot message, SnapshotReader snapshot, Action<long> onResumeOffset,
        CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ChunkTimeout);
        await Frame.WriteAsync(stream, PeerCodec.Encode(new PeerMessage.Consensus(message)), timeout.Token);
        await Frame.WriteAsync(stream, SnapshotFingerprint.Of(snapshot).Encode(), timeout.Token);
        await stream.FlushAsync(timeout.Token);
        var known = await Frame.ReadAsync(stream, timeout.Token)
            ?? throw new IOException("the receiver did not send a resume offset");
        if (known.Length != sizeof(long)) throw new InvalidDataException($"an offset has 8 bytes, not {known.Length}");
        var chunk = new byte[ChunkSizeBytes];
        var offset = BinaryPrimitives.ReadInt64LittleEndian(known);
        onResumeOffset(offset);
        while (offset < snapshot.FileLength)
        {
            timeout.CancelAfter(ChunkTimeout);
            var read = snapshot.ReadFile(offset, chunk);
            if (read == 0) throw new IOException("the snapshot file was truncated");
            await Frame.WriteAsync(stream, chunk.AsMemory(0, read), timeout.Token);
            offset += read;
        }

        await stream.FlushAsync(timeout.Token);
        // The receiver verifies and decodes the whole file before it confirms, and sends keepalives meanwhile.
        while (true)
        {
            timeout.CancelAfter(ChunkTimeout);
            var status = await Frame.ReadAsync(stream, timeout.Token)
                ?? throw new IOException("the receiver did not confirm the snapshot");
            if (status is [Completed]) return;
        }
    }

    /// <summary>Receives, verifies and decodes a snapshot. Durable on return.</summary>
    /// <exception cref="InvalidDataException">The received data is not a valid snapshot transfer.</exception>
    public static async Task<ReceivedSnapshot> ReceiveAsync(
        Stream stream, MemberDisk disk, PartialSnapshotCache reception, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ChunkTimeout);
        var first = PeerCodec.Decode(await NextAsync(stream, timeout.Token));
        if (first is not PeerMessage.Consensus { Message: InstallSnapshot message })
        {
            throw new InvalidDataException("a snapshot transfer must start with InstallSnapshot");
        }

        var label = SnapshotFingerprint.Decode(await NextAsync(stream, timeout.Token));
        try
        {
            using var receiver = await ReceiveChunksAsync(stream, reception, label, timeout);
            // Verifying a large file takes longer than the sender's timeout, so send keepalives.
            var completing = Task.Run(
                () => new ReceivedSnapshot(
                    message, disk.CommitReceivedSnapshot(receiver, message.Snapshot)), CancellationToken.None);
            while (await Task.WhenAny(completing, Task.Delay(CheckingInterval, CancellationToken.None)) != completing)
            {
                await SendStatusAsync(stream, StillChecking, completing, cancellationToken);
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
        await Frame.WriteAsync(stream, new[] { Completed }, cancellationToken);
        await stream.FlushAsync(cancellationToken);
    }

    // If the sender has disconnected, still wait for the work: the file is complete, and its receiver must not be
    // disposed while in use.
    private static async Task SendStatusAsync(
        Stream stream, byte status, Task work, CancellationToken cancellationToken)
    {
        try
        {
            await Frame.WriteAsync(stream, new[] { status }, cancellationToken);
            await stream.FlushAsync(cancellationToken);
        }
        catch (Exception gone) when (gone is IOException or OperationCanceledException)
        {
            await work;
        }
    }

    private static async Task<SnapshotReceiver> ReceiveChunksAsync(
        Stream stream, PartialSnapshotCache reception, SnapshotFingerprint label, CancellationTokenSource timeout)
    {
        var receiver = reception.ResumeOrStart(label);
        try
        {
            var known = new byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(known, receiver.Received);
            await Frame.WriteAsync(stream, known, timeout.Token);
            await stream.FlushAsync(timeout.Token);
            while (receiver.Received < label.LengthBytes)
            {
                timeout.CancelAfter(ChunkTimeout);
                var chunk = await NextAsync(stream, timeout.Token);
                Invariant.That(receiver.TryWrite(receiver.Received, chunk));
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
            reception.Retain(label, receiver);
            throw;
        }
    }

    private static async Task<byte[]> NextAsync(Stream stream, CancellationToken cancellationToken) =>
        await Frame.ReadAsync(stream, cancellationToken)
            ?? throw new InvalidDataException("the connection closed before the snapshot was complete");
}
