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
    public static IReadOnlyList<string> Create(string stem, CgroupLimits limits, bool isRevocable, out string? failure)
    {
        failure = Native.EffectiveUserId() != 0 || UserNamespace.IsRootless ? "cgroups need root" : null;
        if (failure is not null) return [];

        // An agent crash may have interrupted an earlier start of the same attempt.
        var cgroup = Current(stem, isRevocable);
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

    /// <summary>Returns why this host cannot create a borrower's cgroup, or null if it can.</summary>
    public static string? FindReclaimObstacle()
    {
        var stem = $"probe-{Guid.NewGuid():n}";
        Create(stem, CgroupLimits.Of(0, 0, 0), isRevocable: true, out var failure);
        Current(stem).Remove();
        return failure;
    }

    /// <summary>Returns a run's cgroup. Runs started by older releases have a cgroup name without the hash.</summary>
    public static ControlGroup Of(string stem) => Current(stem) is { Exists: true } cgroup ? cgroup : new(NameOf(stem));

    /// <summary>Kills a run's remaining processes and blocks until they have exited.</summary>
    public static void Kill(string stem) => Current(stem).Kill();

    private static ControlGroup Current(string stem) =>
        Current(stem, isRevocable: true) is { Exists: true } revocable ? revocable : Current(stem, isRevocable: false);

    // The hash separates agents on one host whose clusters were restored from the same backup.
    private static ControlGroup Current(string stem, bool isRevocable) =>
        new($"{NameOf(stem)}-{XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(stem)):x8}", isRevocable: isRevocable);

    // The path ends in pod, "logs", container, attempt.
    private static string NameOf(string stem) =>
        stem.Split('/') is [.., var pod, _, var container, var attempt] ? $"{pod}-{container}-{attempt}" : stem;
}
