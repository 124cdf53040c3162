using System.Security.Cryptography;

namespace ControlPlane.Dashboard.Components;

/// <summary>The files of the directory Assets, and the browser libraries that the build restored.</summary>
internal static class EmbeddedAssets
{
    /// <summary>A hash of all of them. It is a part of their addresses, so browsers can cache them forever.</summary>
    public static string Version => field ??= Hash();

    /// <summary>False if the build could not run npm. A build has all libraries or none.</summary>
    public static bool HasLibraries => Names.Contains("tools/signalr.min.js");

    public static string AddressOf(string name) => $"/assets/{Version}/{name}";

    /// <returns>Null if there is no such file.</returns>
    public static Stream? Open(string name) => Names.Contains(name) ? Read(name) : null;

    private static string[] Names => field ??= typeof(EmbeddedAssets).Assembly.GetManifestResourceNames();

    private static Stream Read(string name) => typeof(EmbeddedAssets).Assembly.GetManifestResourceStream(name)!;

    private static string Hash()
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var name in Names.Order(StringComparer.Ordinal))
        {
            using var content = Read(name);
            hash.AppendData(SHA256.HashData(content));
        }

        return Convert.ToHexStringLower(hash.GetHashAndReset(), 0, 8);
    }
}
