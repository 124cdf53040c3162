using System.Reflection;
using System.Runtime.Loader;

namespace ControlPlane.Plugins;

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
        var main = assembly.EntryPoint
            ?? throw new CommandException($"{file} is not executable: it has no entry point");
        // Let the plug-in's exception propagate unwrapped, so that its own message is the last one printed.
        var result = main.Invoke(
            null, BindingFlags.DoNotWrapExceptions, null, main.GetParameters().Length == 0 ? [] : [arguments], null);
        return result as int? ?? 0;
    }

    protected override Assembly? Load(AssemblyName assemblyName)
    {
        var own = Path.Combine(directory, $"{assemblyName.Name}.dll");
        return File.Exists(own) ? LoadFromAssemblyPath(own) : null;
    }
}
