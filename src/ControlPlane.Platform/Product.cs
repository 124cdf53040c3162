using System.Reflection;

namespace ControlPlane.Platform;

internal static class Product
{
    /// <summary>
    /// The semantic version without build metadata, such as <c>0.3.0-dev</c>. The assembly version lacks the suffix.
    /// </summary>
    public static string Version { get; } = typeof(Product).Assembly
        .GetCustomAttribute<AssemblyInformationalVersionAttribute>()!.InformationalVersion.Split('+')[0];
}
