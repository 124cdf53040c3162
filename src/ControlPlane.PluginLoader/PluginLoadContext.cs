using System.Reflection;
using System.Runtime.InteropServices;
using System.Runtime.Loader;

namespace ControlPlane.PluginLoader;

/// <summary>
/// Loads and runs a built plug-in on the .NET runtime that is bundled with this binary. The plug-in uses the assemblies
/// that it was built with, not those of this binary.
/// </summary>
internal sealed class PluginLoadContext(string directory) : AssemblyLoadContext("plug-in")
{
    /// <param name="file">The assembly with the entry point.</param>
    /// <returns>The exit code.</returns>
    public static int Run(string file, string[] arguments)
    {
        var path = Path.GetFullPath(file);
        var assembly = new PluginLoadContext(Path.GetDirectoryName(path)!).LoadFromAssemblyPath(path);
        Assembly.SetEntryAssembly(assembly);
        if (assembly.EntryPoint is not { } main)
        {
            Console.Error.WriteLine($"error: {file} is not executable: it has no entry point");
            return 1;
        }

        // Let the plug-in's exception propagate unwrapped, so that its own message is the last one printed.
        var result = main.Invoke(
            null, BindingFlags.DoNotWrapExceptions, null, main.GetParameters().Length == 0 ? [] : [arguments], null);
        return result as int? ?? 0;
    }

    protected override Assembly? Load(AssemblyName assemblyName) =>
        Find("lib", $"{assemblyName.Name}.dll") is { } path ? LoadFromAssemblyPath(path) : null;

    protected override nint LoadUnmanagedDll(string unmanagedDllName) =>
        Find("native", unmanagedDllName, $"{unmanagedDllName}.so", $"lib{unmanagedDllName}.so") is { } path
            ? LoadUnmanagedDllFromPath(path)
            : 0;

    // A package's platform-specific files take precedence: the portable one is often a stub that throws.
    private string? Find(string assetType, params string[] names)
    {
#pragma warning disable RS0030 // The plug-in runs in this process.
        var architecture = RuntimeInformation.ProcessArchitecture.ToString().ToLowerInvariant();
#pragma warning restore RS0030
        return new[] { RuntimeInformation.RuntimeIdentifier, $"linux-{architecture}", "linux", "unix" }
            .Select(platform => Path.Combine(directory, "runtimes", platform, assetType)).Where(Directory.Exists)
            .SelectMany(assets => Directory.GetDirectories(assets).Append(assets)).Append(directory)
            .SelectMany(candidate => names.Select(name => Path.Combine(candidate, name))).FirstOrDefault(File.Exists);
    }
}
