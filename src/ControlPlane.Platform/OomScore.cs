using System.Globalization;

namespace ControlPlane.Platform;

/// <summary>Reads and writes <c>oom_score_adj</c>, which children inherit.</summary>
internal static class OomScore
{
    /// <summary>The score of the kubelet and containerd, below that of every container.</summary>
    public const int OfDaemons = -999;

    /// <summary>Makes the OOM killer pick this process last. Does nothing without <c>CAP_SYS_RESOURCE</c>.</summary>
    public static void ProtectThisProcess() => Lower(Environment.ProcessId, OfDaemons);

    /// <summary>Returns null if the process has exited, or if this is not Linux.</summary>
    public static int? Of(int pid)
    {
        try
        {
            return int.Parse(File.ReadAllText(PathOf(pid)), CultureInfo.InvariantCulture);
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Sets a process's score if it is higher, and if that is permitted.</summary>
    public static void Lower(int pid, int score)
    {
        if (Of(pid) > score) Write(pid, score);
    }

    /// <summary>Ends the protection that a child has inherited.</summary>
    public static void Unprotect(int pid)
    {
        if (Of(pid) < 0) Write(pid, 0);
    }

    private static void Write(int pid, int score)
    {
        try
        {
            File.WriteAllText(PathOf(pid), score.ToString(CultureInfo.InvariantCulture));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The process has exited, or this one lacks the capability.
        }
    }

    private static string PathOf(int pid) => string.Create(CultureInfo.InvariantCulture, $"/proc/{pid}/oom_score_adj");
}
