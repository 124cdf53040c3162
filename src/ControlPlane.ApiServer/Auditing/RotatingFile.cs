using System.Globalization;

namespace ControlPlane.ApiServer.Auditing;

/// <summary>
/// An append-only file that only its owner can read. When it is full, it is renamed as kube-apiserver renames its
/// audit log: <c>audit-2026-01-02T03-04-05.678.log</c>. Not thread-safe.
/// </summary>
/// <param name="path">An absolute path.</param>
/// <param name="sizeBytesMax">0 disables rotation.</param>
/// <param name="backupCountMax">0 keeps all.</param>
/// <param name="ageDaysMax">0 keeps all.</param>
public sealed class RotatingFile(string path, long sizeBytesMax, int backupCountMax, int ageDaysMax, TimeProvider time)
    : IDisposable
{
    private const string TimeFormat = "yyyy-MM-dd'T'HH-mm-ss.fff";

    private readonly string _prefix = Path.ChangeExtension(path, null) + "-";
    private readonly string _extension = Path.GetExtension(path);
    private FileStream? _file;

    /// <summary>Appends a whole line or nothing, without fsync. An empty one only creates the file.</summary>
    /// <exception cref="IOException">The write failed. The next call tries again.</exception>
    public void Append(ReadOnlyMemory<byte> line)
    {
        // Not cached, because logrotate's copytruncate shortens the file.
        var size = (_file ??= Open()).Length;
        if (sizeBytesMax > 0 && size > 0 && size + line.Length > sizeBytesMax)
        {
            Rotate();
            _file = Open();
            size = 0;
        }

        try
        {
            RandomAccess.Write(_file.SafeFileHandle, line.Span, size);
        }
        catch (IOException)
        {
            _file.SetLength(size);
            throw;
        }
    }

    public void Dispose() => _file?.Dispose();

    private FileStream Open()
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        var file = new FileStream(path, new FileStreamOptions
        {
            Mode = FileMode.OpenOrCreate,
            Access = FileAccess.Write,
            Share = FileShare.ReadWrite,
            BufferSize = 0,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        });
        if (file.CanSeek) return file;
        file.Dispose();
        throw new IOException($"{path} is not a regular file.");
    }

    private void Rotate()
    {
        _file!.Dispose();
        _file = null;
        var now = time.GetUtcNow().UtcDateTime;
        while (File.Exists(NameAt(now))) now = now.AddMilliseconds(1);
#pragma warning disable RS0030 // Rotation must never replace a file.
        if (File.Exists(path)) File.Move(path, NameAt(now));
#pragma warning restore RS0030
        var backups = Directory.GetFiles(Path.GetDirectoryName(path)!).Select(TimeOf).OfType<DateTime>();
        foreach (var (index, rotated) in backups.OrderDescending().Index())
        {
            var isOld = ageDaysMax > 0 && (now - rotated).TotalDays > ageDaysMax;
            if (isOld || (backupCountMax > 0 && index >= backupCountMax)) File.Delete(NameAt(rotated));
        }
    }

    private string NameAt(DateTime rotated) =>
        _prefix + rotated.ToString(TimeFormat, CultureInfo.InvariantCulture) + _extension;

    private DateTime? TimeOf(string file) => file.Length > _prefix.Length + _extension.Length
        && DateTime.TryParseExact(file[_prefix.Length..^_extension.Length], TimeFormat, CultureInfo.InvariantCulture,
            DateTimeStyles.None, out var rotated) && file == NameAt(rotated) ? rotated : null;
}
