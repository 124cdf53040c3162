using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Linux;

/// <summary>
/// Limits a directory tree with a project quota. The file system stores both the project and its limit. Every method
/// does nothing without root, before Linux 5.14, or on a file system that is not mounted with <c>prjquota</c>.
/// </summary>
internal static partial class ProjectQuota
{
    // Far above the IDs that administrators and the kubelet assign.
    private const int IdMin = 1 << 30;

    // struct fsxattr, in 32-bit words.
    private const int AttributeWords = 7, FlagsWord = 0, ProjectWord = 3, InheritFlag = 0x200;
    private const nuint GetAttributes = 0x801c581f, SetAttributes = 0x401c5820;

    // struct if_dqblk, in 64-bit words.
    private const int QuotaWords = 9, LimitWord = 0, InodesWord = 5, ValidWord = 8, BlockLimitsValid = 1;
    private const long QuotaControlFd = 443, GetInfo = 0x80000502, GetQuota = 0x80000702, SetQuota = 0x80000802;

    private static readonly Lock Gate = new();

    /// <summary>Gives an empty directory its own project, unless it is in one, such as an administrator's.</summary>
    public static void Assign(string directory)
    {
        lock (Gate)
        {
            using var file = Open(directory);
            if (file is null || ProjectOf(file) != 0) return;
            if (Directory.EnumerateFileSystemEntries(directory).Any()) return;
            var id = 0;
            var quota = new long[QuotaWords];
            do id = RandomNumberGenerator.GetInt32(IdMin, int.MaxValue);
            while (Syscall(QuotaControlFd, file, GetQuota, id, quota) == 0 && quota[InodesWord] > 0);
            SetProject(file, id);
        }
    }

    public static bool IsAssigned(string directory)
    {
        using var file = Open(directory);
        return file is not null && ProjectOf(file) >= IdMin;
    }

    /// <summary>Puts an empty directory in the project of another, so that entries can be renamed across.</summary>
    public static void Share(string owner, string directory)
    {
        using SafeFileHandle? source = Open(owner), target = Open(directory);
        if (source is null || target is null) return;
        if (ProjectOf(source) is >= IdMin and var id) SetProject(target, id);
    }

    /// <param name="sizeBytes">0 for no limit.</param>
    public static void Limit(string directory, long sizeBytes)
    {
        using var file = Open(directory);
        if (file is null || ProjectOf(file) is not (>= IdMin and var id)) return;
        var quota = new long[QuotaWords];
        quota[LimitWord] = (Math.Min(sizeBytes, 1L << 60) + 1023) / 1024;
        quota[ValidWord] = BlockLimitsValid;
        Check(Syscall(QuotaControlFd, file, SetQuota, id, quota));
    }

    private static SafeFileHandle? Open(string directory)
    {
        if (!Environment.IsPrivilegedProcess || UserNamespace.IsRootless) return null;
        if (FileSyscalls.Open(directory, FileSyscalls.DirectoryOnly) is not (>= 0 and var descriptor)) return null;
        var file = new SafeFileHandle(descriptor, ownsHandle: true);

        // Reading a project's quota fails with EPERM without CAP_SYS_ADMIN, as in a container.
        if (Syscall(QuotaControlFd, file, GetInfo, 0, new long[QuotaWords]) == 0
            && (Syscall(QuotaControlFd, file, GetQuota, 0, new long[QuotaWords]) == 0
                || Marshal.GetLastPInvokeError() == Native.ErrNoSuchFile)) return file;
        file.Dispose();
        return null;
    }

    private static int ProjectOf(SafeFileHandle file) => AttributesOf(file)[ProjectWord];

    private static int[] AttributesOf(SafeFileHandle file)
    {
        var attributes = new int[AttributeWords];
        Check(Control(file, GetAttributes, attributes));
        return attributes;
    }

    private static void SetProject(SafeFileHandle file, int id)
    {
        var attributes = AttributesOf(file);
        attributes[FlagsWord] |= InheritFlag;
        attributes[ProjectWord] = id;
        Check(Control(file, SetAttributes, attributes));
    }

    private static void Check(long result)
    {
        if (result != 0) throw new IOException($"set a project quota: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, nuint request, [In, Out] int[] attributes);

    [LibraryImport("libc", EntryPoint = "syscall", SetLastError = true)]
    private static partial long Syscall(long number, SafeFileHandle file, long command, long id, [In, Out] long[] data);
}
