using System.IO.Compression;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Results;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>Writes a task's output and the changes in its directory as one gzipped tar archive.</summary>
internal static class ResultArchiver
{
    /// <summary>The top-level directories of an archive for the next run.</summary>
    public const string Output = "output", Changes = "changes";

    private const string CollisionSuffix = ".from-directory";

    /// <param name="isForRun">If false, both directories are merged, and the output keeps its names.</param>
    /// <param name="onRead">See <see cref="VolumeArchiver.Write"/>.</param>
    public static void Write((string Output, string Changes) result, bool isForRun, Stream archive, Action<int> onRead)
    {
        var output = FileSyscalls.Open(result.Output, FileSyscalls.DirectoryOnly);
        if (output < 0) throw new IOException("the task has just ended, or its result was deleted; try again");
        using var ownedOutput = new SafeFileHandle(output, ownsHandle: true);
        var changes = FileSyscalls.Open(result.Changes, FileSyscalls.DirectoryOnly);
        using var ownedChanges = new SafeFileHandle(Math.Max(-1, changes), ownsHandle: true);
        var outputNames = RecursiveDelete.NamesIn(output);
        var changedNames = changes < 0 ? [] : ResultFiles.NamesToArchive(RecursiveDelete.NamesIn(changes));
        var entries = outputNames.ConvertAll(name => (output, name, isForRun ? $"./{Output}/{name}" : $"./{name}"));
        var taken = outputNames.Concat(changedNames).ToHashSet();
        var colliding = outputNames.Intersect(changedNames).ToHashSet();
        foreach (var name in changedNames)
        {
            var free = colliding.Contains(name) ? FreeName(name, taken) : name;
            entries.Add((changes, name, isForRun ? $"./{Changes}/{name}" : $"./{free}"));
        }

        using var gzip = new AdaptiveGzipStream(archive);
        VolumeArchiver.WriteEntries(entries, gzip, onRead);
        gzip.Flush();
    }

    private static string FreeName(string name, HashSet<string> taken)
    {
        const int stemBytesMax = 220;
        var stem = name[..Math.Min(name.Length, stemBytesMax)] + CollisionSuffix;
        var free = stem;
        for (var number = 2; !taken.Add(free); number++) free = $"{stem}-{number}";
        return free;
    }

    // Weights and media hardly shrink, and trying takes most of a fetch's CPU time. Each chunk is a gzip member.
    private sealed class AdaptiveGzipStream(Stream target) : MemoryStream
    {
        private const int ChunkBytes = 1 << 20, SampleBytes = 32 << 10;

        private readonly MemoryStream _packed = new();

        // In a derived class, MemoryStream passes spans to this overload too.
        public override void Write(byte[] buffer, int offset, int count)
        {
            base.Write(buffer, offset, count);
            if (Length >= ChunkBytes) Flush();
        }

        public override void Flush()
        {
            var chunk = GetBuffer().AsSpan(0, (int)Length);
            if (chunk.IsEmpty) return;
            var sample = chunk[Math.Max(0, chunk.Length - SampleBytes)..];
            Pack(sample, CompressionLevel.Fastest);
            var shrinks = _packed.Length < sample.Length * 0.8;
            Pack(chunk, shrinks ? CompressionLevel.Fastest : CompressionLevel.NoCompression);
            _packed.WriteTo(target);
            SetLength(0);
        }

        private void Pack(ReadOnlySpan<byte> bytes, CompressionLevel level)
        {
            _packed.SetLength(0);
            using var gzip = new GZipStream(_packed, level, leaveOpen: true);
            gzip.Write(bytes);
        }
    }
}
