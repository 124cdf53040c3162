using System.Text;
using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Images.Layers;

/// <summary>Reads from an unpacked layer. Symlinks are resolved inside the layer's directory.</summary>
internal static class UnpackedLayer
{
    private const int TextSizeMaxBytes = 1 << 20;
    private const int TypeMask = 0xf000;
    private const int RegularFile = 0x8000;

    /// <summary>
    /// Returns the content of a file such as <c>etc/passwd</c>, or null if the layer has no such file.
    /// </summary>
    public static string? ReadText(string layer, string path)
    {
        // O_NONBLOCK, because opening a FIFO would block forever.
        using var file = Open(layer, path, Native.OpenReadOnly | FileSyscalls.NonBlocking);
        if (file is null || FileSyscalls.OwnerOf((int)file.DangerousGetHandle()) is not var (_, _, mode)
            || (mode & TypeMask) != RegularFile)
        {
            return null;
        }

        var bytes = new byte[Math.Min(RandomAccess.GetLength(file), TextSizeMaxBytes)];
        var count = 0;
        for (int read; count < bytes.Length && (read = RandomAccess.Read(file, bytes.AsSpan(count), count)) > 0;)
        {
            count += read;
        }

        return Encoding.UTF8.GetString(bytes, 0, count);
    }

    /// <summary>
    /// Returns the owner, group and permissions of a directory, or null if the layer does not have it.
    /// </summary>
    public static (long User, long Group, int Mode)? OwnerOf(string layer, string directory)
    {
        using var opened = Open(layer, directory, FileSyscalls.PathOnly | FileSyscalls.DirectoryOnly);
        return opened is not null && FileSyscalls.OwnerOf((int)opened.DangerousGetHandle()) is var (user, group, mode)
            ? (user, group, mode & ~TypeMask) : null;
    }

    private static SafeFileHandle? Open(string layer, string path, int flags)
    {
        var root = FileSyscalls.Open(layer, FileSyscalls.PathOnly | FileSyscalls.DirectoryOnly);
        if (root < 0) return null;
        var file = FileSyscalls.OpenInRoot(root, path, flags);
        _ = Native.Close(root);
        return file < 0 ? null : new(file, ownsHandle: true);
    }
}
