using System.IO.Pipelines;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Snapshots;
using ControlPlane.Wal.Logs;
using ControlPlane.Wal.Snapshots;

namespace ControlPlane.Replica.Hosting;

/// <summary>
/// Writes a snapshot for export: a snapshot file whose header also contains the cluster ID
/// (docs/internals/formats/snapshot.md).
/// </summary>
internal static class SnapshotArchive
{
    /// <summary>Encodes on another thread, with backpressure from <paramref name="destination"/>.</summary>
    public static async Task WriteAsync(
        ReplicaImage image, Guid clusterId, StoreEncryption keys, Stream destination,
        CancellationToken cancellationToken)
    {
        var pipe = new Pipe(
            new PipeOptions(
                pauseWriterThreshold: 1 << 20, resumeWriterThreshold: 1 << 19, useSynchronizationContext: false));
        var encoding = Task.Run(() => Encode(image, clusterId, keys, pipe.Writer), CancellationToken.None);
        try
        {
            await pipe.Reader.CopyToAsync(destination, cancellationToken);
            await pipe.Reader.CompleteAsync();
        }
        catch (Exception problem)
        {
            // The encoder notices this at its next write and stops.
            await pipe.Reader.CompleteAsync(problem);
            await encoding;
            throw;
        }

        await encoding;
    }

    private static void Encode(ReplicaImage image, Guid clusterId, StoreEncryption keys, PipeWriter writer)
    {
        Exception? problem = null;
        try
        {
            var isWanted = true;
            var encoder = new SnapshotEncoder(bytes =>
            {
                if (!isWanted) return;
                bytes.CopyTo(writer.GetSpan(bytes.Length));
                writer.Advance(bytes.Length);
                // Blocking is fine here: this thread only feeds the reader.
                isWanted = !writer.FlushAsync().AsTask().GetAwaiter().GetResult().IsCompleted;
            });
            encoder.Begin(
                new SnapshotInfo(
                    new LogPoint(image.Mark.Index.Value, image.Mark.Term.Value),
                    new ArchiveHeader(image.Mark.Configuration, clusterId).Encode()));
            SnapshotCodec.Write(image, encoder.Write, keys);
            encoder.End();
        }
        catch (Exception failure)
        {
            problem = failure;
        }

        // A failure is rethrown on the reading side.
        writer.Complete(problem);
    }
}
