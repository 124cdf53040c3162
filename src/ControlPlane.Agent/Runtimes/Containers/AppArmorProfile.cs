using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Links;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// An AppArmor profile that allows everything, and that children inherit. In an unconfined container, the host's
/// profiles would attach by path to the programs of the image. Thread-safe.
/// </summary>
internal static class AppArmorProfile
{
    private const string Name = "controlplane-container";

    // Without an abi line, newer parsers leave newer kinds of access unmediated.
    private const string Source = $$"""
        profile {{Name}} flags=(attach_disconnected,mediate_deleted) {
          file, capability, network, unix, dbus, signal, ptrace, mount, remount, umount, pivot_root, change_profile,
        }

        """;

    private static readonly Lazy<string?> Loading = new(Load);

    /// <summary>Whether AppArmor is on, and this process may load a profile and has none to pass on.</summary>
    private static bool IsNeeded =>
        Native.EffectiveUserId() == 0 && !UserNamespace.IsRootless && LabelOf("self") == "unconfined";

    /// <summary>Loads the profile once, if the host needs it. Returns the error, or null.</summary>
    public static string? EnsureLoaded() => IsNeeded ? Loading.Value : null;

    public static bool IsAttachedTo(int pid) => LabelOf($"{pid}") == Name;

    /// <summary>Selects the profile for the next <c>execve</c>, also that of a child. Needs the host's /proc.</summary>
    public static void Enter(SyscallScript calls)
    {
        if (!IsNeeded) return;

        // The profile protects nothing, so a container also starts without it.
        CommonSyscalls.WriteFile(calls, "/proc/self/attr/apparmor/exec", $"exec {Name}").AfterError = null;
    }

    private static string? Load()
    {
        try
        {
            NetworkTool.Run("apparmor_parser", ["--replace", "--skip-cache"], "install apparmor_parser", Source);
            return null;
        }
        catch (IOException failure)
        {
            // A host without AppArmor's package has no profiles either.
            return File.Exists("/etc/apparmor/parser.conf") ? failure.Message : null;
        }
    }

    private static string? LabelOf(string process)
    {
        var path = $"/proc/{process}/attr/apparmor/current";
        try
        {
            return File.Exists(path) ? File.ReadAllText(path).Split(' ', '\n')[0] : null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The kernel has AppArmor, but it is off.
            return null;
        }
    }
}
