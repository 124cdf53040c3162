using System.Collections.Immutable;
using System.Diagnostics;
using System.Reflection;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Platform;

namespace ControlPlane.Plugins;

/// <summary>
/// The NuGet package that plug-ins reference. It is embedded in this binary, so the versions match. Once it is unpacked
/// into NuGet's global packages directory, restore finds it without network access.
/// </summary>
internal static class PluginPackage
{
    public const string Id = "ControlPlane.Plugin";

    private const string Prefix = "plugin/";

    private static readonly TimeSpan LockTimeout = TimeSpan.FromMinutes(1);

    // A plug-in's source pins the version that it was written for. The API is additive, so this package satisfies them
    // all.
    private static readonly ImmutableArray<string> EarlierVersions =
    [
        "0.1.0", "0.2.0", "0.3.0-dev", "0.3.0", "0.4.0-dev", "0.4.0", "0.5.0-dev", "0.5.0", "0.6.0-dev", "0.6.0",
        "0.7.0-dev", "0.7.0",
    ];

    /// <summary>The version to use in <c>#:package</c>.</summary>
    public static string Version => Product.Version;

    /// <summary>Unpacks the package into the local .NET SDK's global packages directory.</summary>
    /// <exception cref="UserException">No SDK is installed.</exception>
    public static async Task UnpackAsync(CancellationToken cancellationToken) =>
        Unpack(await PackagesDirectoryAsync(cancellationToken));

    /// <summary>Unpacks the package, unless it is already present.</summary>
    /// <param name="packages">NuGet's global packages directory.</param>
    internal static void Unpack(string packages)
    {
        var hash = Hash();
        var missing = EarlierVersions.Union([Version]).Where(version => !IsUnpacked(packages, version, hash));
        if (!missing.Any()) return;

        // Another command may unpack them while this one waits, so the query runs again.
        using var exclusive = WaitForLock(Path.Combine(packages, Id.ToLowerInvariant()));
        foreach (var version in missing) Unpack(packages, version, hash);
    }

    private static bool IsUnpacked(string packages, string version, string hash)
    {
        var id = Id.ToLowerInvariant();
        try
        {
            return File.ReadAllText(Path.Combine(packages, id, version, HashFileOf(version))) == hash;
        }
        catch (IOException)
        {
            return false;
        }
    }

    private static FileStream WaitForLock(string directory)
    {
        Directory.CreateDirectory(directory);
        var path = Path.Combine(directory, ".lock");
        var started = Stopwatch.GetTimestamp();
        while (true)
        {
            try
            {
                return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
            }
            catch (IOException) when (File.Exists(path))
            {
                if (Stopwatch.GetElapsedTime(started) >= LockTimeout)
                {
                    throw new UserException($"another command has locked {path} for a minute; resume it or end it");
                }

                Thread.Sleep(50);
            }
        }
    }

    private static void Unpack(string packages, string version, string hash)
    {
        var id = Id.ToLowerInvariant();
        var directory = Path.Combine(packages, id, version);

        // Build in a temporary directory and rename it, so that no other process sees a partial package.
        var temporary = Path.Combine(packages, id, $".{Environment.ProcessId}");
        Directory.CreateDirectory(Path.Combine(temporary, "lib", "net11.0"));
        Directory.CreateDirectory(Path.Combine(temporary, "build"));
        foreach (var part in Parts())
        {
            using var from = Open(part);
            using var to = File.Create(Path.Combine(temporary, "lib", "net11.0", part[Prefix.Length..]));
            from.CopyTo(to);
        }

        File.WriteAllText(Path.Combine(temporary, "build", $"{Id}.props"), Props());
        File.WriteAllText(Path.Combine(temporary, $"{id}.nuspec"), Nuspec(version));
        File.WriteAllText(Path.Combine(temporary, HashFileOf(version)), hash);
        var metadata = new JsonObject { ["version"] = 2, ["contentHash"] = hash, ["source"] = null };
        File.WriteAllText(Path.Combine(temporary, ".nupkg.metadata"), metadata.ToJsonString());
        if (Directory.Exists(directory))
        {
            // The hash goes first, so that the remains of an interrupted deletion do not count as unpacked.
            File.Delete(Path.Combine(directory, HashFileOf(version)));
            Directory.Delete(directory, recursive: true);
        }

        Directory.Move(temporary, directory);
    }

    private static string HashFileOf(string version) => $"{Id.ToLowerInvariant()}.{version}.nupkg.sha512";

    private static async Task<string> PackagesDirectoryAsync(CancellationToken cancellationToken)
    {
        var output = await DotNetSdk.RunAsync(
            "cannot locate the NuGet packages directory", ["nuget", "locals", "global-packages", "--list"],
            cancellationToken);
        return output[(output.IndexOf(':') + 1)..].Trim();
    }

    private static Assembly OwnAssembly => typeof(PluginPackage).Assembly;

    private static IEnumerable<string> Parts() => OwnAssembly.GetManifestResourceNames()
        .Where(name => name.StartsWith(Prefix, StringComparison.Ordinal)).Order(StringComparer.Ordinal);

    private static Stream Open(string part) => OwnAssembly.GetManifestResourceStream(part)!;

    private static string Hash()
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA512);
        hash.AppendData(Encoding.UTF8.GetBytes(Props() + Nuspec(Version)));
        foreach (var part in Parts())
        {
            using var stream = Open(part);
            hash.AppendData(SHA512.HashData(stream));
        }

        return Convert.ToBase64String(hash.GetHashAndReset());
    }

    private static string Props() => Read("plugin.props");

    private static string Nuspec(string version) =>
        Read("plugin.nuspec").Replace("$version$", version, StringComparison.Ordinal);

    private static string Read(string resource)
    {
        using var reader = new StreamReader(Open(resource));
        return reader.ReadToEnd();
    }
}
