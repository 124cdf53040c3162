using ControlPlane.Replica.Histories;
using ControlPlane.Store.States;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Tests.Store;

/// <summary>The real history archive on files in memory. It keeps only the current chunk on the heap.</summary>
internal sealed class TestArchive : IDisposable
{
    private readonly HistoryArchive _archive;

    public TestArchive() => _archive = new HistoryArchive(CreateFile, Problems.Add)
    {
        ResidentBytes = 0,
        SegmentBytes = 4 << 10,
    };

    /// <summary>The open files, oldest first.</summary>
    public List<MemoryStream> Files { get; } = [];

    public List<Exception> Problems { get; } = [];

    /// <summary>While true, a write stores half of its bytes and fails.</summary>
    public bool IsFull { get; set; }

    public int ReadCount { get; private set; }

    public void Drain(StoreState state)
    {
        while (_archive.IsDue(state.View)) _archive.Step(state.View);
    }

    public void Dispose() => _archive.Dispose();

    private StreamFile CreateFile()
    {
        Files.Add(new MemoryStream());
        return new StreamFile(this, Files[^1]);
    }

    private sealed class StreamFile(TestArchive owner, MemoryStream stream) : IStorageFile
    {
        public long Length => stream.Length;

        public int Read(long offset, Span<byte> buffer)
        {
            owner.ReadCount++;
            stream.Position = offset;
            return stream.Read(buffer);
        }

        public void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            stream.Position = offset;
            stream.Write(owner.IsFull ? bytes[..(bytes.Length / 2)] : bytes);
            if (owner.IsFull) throw new IOException("no space left on device");
        }

        public void Allocate(long length) => throw new NotSupportedException();

        public void Truncate(long length) => throw new NotSupportedException();

        public void Sync() => stream.Flush();

        public void Dispose()
        {
            owner.Files.Remove(stream);
            stream.Dispose();
        }
    }
}
