using System.Collections.Immutable;
using System.Diagnostics;
using System.Reflection;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;

namespace ControlPlane.Cli.Plugins;

/// <summary>
/// The NuGet package that plug-ins reference. It is embedded in this binary, so the versions match. Once it is unpacked
/// into NuGet's global packages directory, restore finds it without network access.
/// </summary>
internal static class PluginPackage
{
    public const string Id = "ControlPlane.Plugin";

    /// <summary>
    /// NuGet requires a version, so plug-ins name this constant. It stands for the installed binary's package.
    /// </summary>
    public const string Version = "0";

    /// <summary><see cref="Version"/> as NuGet normalizes it.</summary>
    public const string DirectoryName = "0.0.0";

    private const string Prefix = "plugin/";
    private const string MetadataFile = ".nupkg.metadata";

    private static readonly TimeSpan LockTimeout = TimeSpan.FromMinutes(1);

    // The samples and `plugin new` used to name these. Their assemblies are hard links to the package's.
    private static readonly ImmutableArray<string> Aliases = ["0.2.0", "0.7.0-dev", "0.7.0"];

    /// <summary>Unpacks the package into the local .NET SDK's global packages directory.</summary>
    /// <exception cref="UserException">No SDK is installed.</exception>
    public static async Task UnpackAsync(CancellationToken cancellationToken) =>
        Unpack(await PackagesDirectoryAsync(cancellationToken));

    /// <summary>Unpacks the package, unless it is already present.</summary>
    /// <param name="packages">NuGet's global packages directory.</param>
    internal static void Unpack(string packages)
    {
        var root = Path.Combine(packages, Id.ToLowerInvariant());
        var metadata = new JsonObject { ["version"] = 2, ["contentHash"] = Hash(), ["source"] = null }.ToJsonString();
        var missing = Aliases.Prepend(DirectoryName).Where(version => !IsUnpacked(root, version, metadata));
        if (!missing.Any()) return;

        // Another command may unpack them while this one waits, so the query runs again.
        using var exclusive = WaitForLock(root);
        foreach (var version in missing) Unpack(root, version, metadata);
    }

    private static bool IsUnpacked(string root, string version, string metadata)
    {
        try
        {
            return File.ReadAllText(Path.Combine(root, version, MetadataFile)) == metadata;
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

    // There is no .nupkg.sha512 file. While that exists, a restore keeps a project's list of the package's files,
    // which is wrong once another binary has replaced them.
    private static void Unpack(string root, string version, string metadata)
    {
        var directory = Path.Combine(root, version);

        // Build in a temporary directory and rename it, so that no other process sees a partial package.
        var temporary = Path.Combine(root, ".new");
        if (Directory.Exists(temporary)) Directory.Delete(temporary, recursive: true);
        Directory.CreateDirectory(Path.Combine(temporary, "lib", "net11.0"));
        Directory.CreateDirectory(Path.Combine(temporary, "build"));
        foreach (var part in Parts())
        {
            var file = Path.Combine("lib", "net11.0", part[Prefix.Length..]);
            var path = Path.Combine(temporary, file);
            var original = Path.Combine(root, DirectoryName, file);
            if (version != DirectoryName && HardLinks.TryCreate(original, path)) continue;
            using var from = Open(part);
            using var to = File.Create(path);
            from.CopyTo(to);
        }

        File.WriteAllText(Path.Combine(temporary, "build", $"{Id}.props"), Props());
        File.WriteAllText(Path.Combine(temporary, $"{Id.ToLowerInvariant()}.nuspec"), Nuspec(version));
        File.WriteAllText(Path.Combine(temporary, MetadataFile), metadata);
        if (Directory.Exists(directory))
        {
            // This file goes first, so that the remains of an interrupted deletion do not count as unpacked.
            File.Delete(Path.Combine(directory, MetadataFile));
            Directory.Delete(directory, recursive: true);
        }

        Directory.Move(temporary, directory);
    }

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
        hash.AppendData(Encoding.UTF8.GetBytes(Props() + Nuspec(DirectoryName)));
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
