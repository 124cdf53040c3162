using System.IO.Hashing;
using System.Text;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// Manages the cgroups of container runs, identified by the path stem of their files (see <see cref="Shim"/>).
/// </summary>
internal static class RunCgroups
{
    /// <summary>Creates a run's cgroup, if the host allows it.</summary>
    /// <param name="failure">The reason for a failure, or null.</param>
    /// <returns>See <see cref="ControlGroup.Create"/>. Empty after a failure.</returns>
    public static IReadOnlyList<string> Create(string stem, CgroupLimits limits, out string? failure)
    {
        failure = Native.EffectiveUserId() != 0 || UserNamespace.IsRootless ? "cgroups need root" : null;
        if (failure is not null) return [];

        // An agent crash may have interrupted an earlier start of the same attempt.
        var cgroup = Current(stem);
        cgroup.Remove();
        try
        {
            return cgroup.Create(limits);
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            cgroup.Remove();
            failure = rejected.Message;
            return [];
        }
    }

    /// <summary>Returns a run's cgroup. Runs started by older releases have a cgroup name without the hash.</summary>
    public static ControlGroup Of(string stem) => Current(stem) is { Exists: true } cgroup ? cgroup : new(NameOf(stem));

    /// <summary>Kills a run's remaining processes and blocks until they have exited.</summary>
    public static void Kill(string stem) => Current(stem).Kill();

    // The hash separates agents on one host whose clusters were restored from the same backup.
    private static ControlGroup Current(string stem) =>
        new($"{NameOf(stem)}-{XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(stem)):x8}");

    // The path ends in pod, "logs", container, attempt.
    private static string NameOf(string stem) =>
        stem.Split('/') is [.., var pod, _, var container, var attempt] ? $"{pod}-{container}-{attempt}" : stem;
}
