using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Wal.Storage;

/// <summary>A file in the real file system. Uses positional I/O, so reads can run concurrently with writes.</summary>
internal sealed class DiskFile : IStorageFile
{
    private readonly SafeFileHandle _handle;
    private readonly string _path;

    public DiskFile(string path, FileMode mode, FileAccess access = FileAccess.ReadWrite)
    {
        _path = path;
        // Other processes may read the file (backup, inspection). The data directory's lock provides exclusivity.
        _handle = File.OpenHandle(path, mode, access, FileShare.ReadWrite | FileShare.Delete);
    }

    public long Length => RandomAccess.GetLength(_handle);

    public int Read(long offset, Span<byte> buffer)
    {
        var total = 0;
        while (total < buffer.Length)
        {
            var read = RandomAccess.Read(_handle, buffer[total..], offset + total);
            if (read == 0) break;
            total += read;
        }

        return total;
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes) => RandomAccess.Write(_handle, bytes, offset);

    public void WriteUncached(long offset, ReadOnlySpan<byte> bytes)
    {
        // If the direct write fails or is short, the buffered write completes it or reports the error.
        var written = LinuxSyscalls.WriteDirect(_handle, _path, offset, bytes);
        Write(offset + written, bytes[written..]);
    }

    public void Allocate(long length)
    {
        if (Length < length && !LinuxSyscalls.TryAllocate(_handle, _path, length))
        {
            RandomAccess.SetLength(_handle, length);
        }
    }

    public void Truncate(long length) => RandomAccess.SetLength(_handle, length);

    public void Sync() => LinuxSyscalls.SyncData(_handle, _path);

    public void Dispose() => _handle.Dispose();
}
