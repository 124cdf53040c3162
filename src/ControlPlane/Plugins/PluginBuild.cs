namespace ControlPlane.Plugins;

/// <summary>Builds a plug-in's source file with the local .NET SDK.</summary>
internal static class PluginBuild
{
    /// <summary>Publishes the plug-in and its dependencies, except .NET itself, to a directory.</summary>
    /// <param name="file">The source file, such as <c>website.cs</c>.</param>
    /// <exception cref="CommandException">The build failed. The message includes the compiler's output.</exception>
    public static async Task RunAsync(string file, string directory, CancellationToken cancellationToken)
    {
        await PluginPackage.UnpackAsync(cancellationToken);
        var name = Path.GetFileNameWithoutExtension(file);
        var output = await DotNetSdk.RunAsync(
            $"{file} does not build", ["publish", file, "--nologo", "-o", directory, "-p:PublishAot=false"],
            cancellationToken);
        if (!File.Exists(Path.Combine(directory, $"{name}.dll")))
        {
            throw new CommandException($"{file} built, but there is no {name}.dll:\n{output}");
        }

        // The apphost is platform-specific and not needed, because servers load the assembly directly.
        File.Delete(Path.Combine(directory, name));
        File.Delete(Path.Combine(directory, $"{name}.exe"));
    }
}
