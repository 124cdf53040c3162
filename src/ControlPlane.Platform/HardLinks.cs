using System.Runtime.InteropServices;

namespace ControlPlane.Platform;

internal static partial class HardLinks
{
    /// <summary>Returns false for any failure, such as a file system without hard links.</summary>
    public static bool TryCreate(string existing, string created) =>
        OperatingSystem.IsWindows() ? CreateHardLink(created, existing, 0) != 0 : Link(existing, created) == 0;

    [LibraryImport("libc", EntryPoint = "link", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Link(string existing, string created);

    [LibraryImport("kernel32", EntryPoint = "CreateHardLinkW", StringMarshalling = StringMarshalling.Utf16)]
    private static partial int CreateHardLink(string created, string existing, nint security);
}
