using System.Formats.Tar;
using System.Globalization;
using System.IO.Compression;
using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Databases.Engines;
using ControlPlane.Images.Layers;

namespace ControlPlane.Backups.Volumes;

/// <summary>What a restore to a time adds to a base backup (ADR 202).</summary>
internal sealed partial class WalRecovery(
    VolumeBackupSettings settings, string prefix, WalChain chain, DateTimeOffset? time, CancellationToken stop)
{
    // A segment that gzip could not compress.
    private const int SegmentBytesMax = 17 << 20;

    /// <summary>Writes <c>recovery/</c> as a gzipped tar archive without an end, which the backup continues.</summary>
    /// <exception cref="VolumeCopyException">A batch is damaged, or lacks a segment.</exception>
    public async Task WriteAsync(Stream archive)
    {
        await using var output = new GZipStream(archive, CompressionLevel.Fastest, leaveOpen: true);
        await AddAsync(output, "", content: null);
        var target = time?.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss.ffffff+00", CultureInfo.InvariantCulture);
        await AddAsync(output, "target", Encoding.ASCII.GetBytes($"{target}\n"));
        await AddHistoryAsync(output);
        using var storage = settings.StorageOf(prefix);
        var next = chain.Marker.First;
        foreach (var batch in chain.Batches)
        {
            await using var content = (await storage.ReadAsync(batch.Name, stop)).Content;
            try
            {
                await StreamPipe.RunAsync(
                    plain => AgeFile.DecryptAsync(content, plain, settings.Keys, VolumeBackupSettings.KeyFlag, stop),
                    async plain => next = await CopySegmentsAsync(plain, output, next));
                if (next <= batch.Last) throw new InvalidDataException("it lacks a segment");
            }
            catch (InvalidDataException damage)
            {
                throw new VolumeCopyException($"cannot read the WAL file {prefix}{batch.Name} ({damage.Message}); "
                    + AdviceBefore(batch));
            }
        }
    }

    // PostgreSQL takes from a timeline's history only which file to read, so the start of a segment is exact enough.
    private async Task AddHistoryAsync(Stream output)
    {
        if (chain.Switches is not [.., var last]) return;
        var timeline = last / WalFile.TimelineStep;
        using var packed = new MemoryStream();
        await using (var history = new GZipStream(packed, CompressionLevel.Fastest, leaveOpen: true))
        {
            foreach (var first in chain.Switches)
            {
                var (next, segment) = Math.DivRem(first, WalFile.TimelineStep);
                var line = $"{next - 1}\t{segment >> 8:X}/{(segment & 0xFF) << 24:X}\tfailover\n";
                await history.WriteAsync(Encoding.ASCII.GetBytes(line), stop);
            }
        }

        await AddAsync(output, $"{timeline:X8}.history.gz", packed.ToArray());
        await AddAsync(output, "timeline", Encoding.ASCII.GetBytes($"{timeline}\n"));
    }

    private string AdviceBefore(WalFile damaged)
    {
        // WalChain.To also takes the two batches that follow a time.
        var limit = chain.Batches.ElementAtOrDefault(chain.Batches.IndexOf(damaged) - 2)?.Time.AddSeconds(-1);
        return limit > chain.Marker.Time ? $"choose a time up to {limit:u}, or a backup" : "choose a backup";
    }

    /// <returns>The first segment that was not copied.</returns>
    private async Task<long> CopySegmentsAsync(Stream batch, Stream output, long next)
    {
        await using var tar = new GZipStream(batch, CompressionMode.Decompress, leaveOpen: true);
        var reader = new LayerReader(tar);
        while (reader.Next() is { } entry)
        {
            var name = Path.GetFileName(entry.Name);
            if (!SegmentName().IsMatch(name) || WalFile.SegmentOf(name) != next) continue;
            if (entry.SizeBytes > SegmentBytesMax) throw new InvalidDataException($"{name} is not a WAL segment");
            var content = new byte[entry.SizeBytes];
            var offset = 0;
            while (reader.Read(content.AsSpan(offset)) is > 0 and var count) offset += count;
            await AddAsync(output, name, content);
            next++;
            while (chain.Switches.Contains(next + WalFile.TimelineStep)) next += WalFile.TimelineStep;
        }

        // Only its end authenticates the file.
        await batch.CopyToAsync(Stream.Null, stop);
        return next;
    }

    private async Task AddAsync(Stream output, string name, byte[]? content)
    {
        var type = content is null ? TarEntryType.Directory : TarEntryType.RegularFile;
        var entry = new UstarTarEntry(type, $"recovery/{name}") { Uid = DatabaseEngine.UserId };
        if (content is not null) entry.DataStream = new MemoryStream(content);

        // A writer ends its archive when it is disposed, so the entry is taken before that.
        using var buffer = new MemoryStream();
        await using var writer = new TarWriter(buffer, leaveOpen: true);
        await writer.WriteEntryAsync(entry, stop);
        await output.WriteAsync(buffer.GetBuffer().AsMemory(0, (int)buffer.Length), stop);
    }

    [GeneratedRegex(@"^[0-9A-F]{24}\.gz\z")]
    private static partial Regex SegmentName();
}
