using System.Reflection;

namespace ControlPlane.Server.Messages;

internal static class BuildInfo
{
    /// <summary>The version of this binary, without build metadata.</summary>
    public static string Version { get; } = typeof(BuildInfo).Assembly
        .GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0] ?? "0";
}
