using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Plugin;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary>Builds a plug-in with the local .NET SDK.</summary>
/// <param name="Source">The path of a C# file or a project file.</param>
/// <param name="Name">The plug-in's name, which is derived from the file's.</param>
internal sealed partial record PluginBuild(string Source, string Name)
{
    // The plug-in only reflects on itself. If it takes this long, its own code runs first and does not return.
    private static readonly TimeSpan DeclarationTimeout = TimeSpan.FromSeconds(60);

    /// <param name="path">A C# file, a project file, or a directory with one project in it or in <c>src</c>.</param>
    /// <exception cref="UserException">The path is none of these.</exception>
    public static PluginBuild For(string path)
    {
        if (Directory.Exists(path))
        {
            var projects = new[] { path, Path.Combine(path, "src") }.Where(Directory.Exists)
                .Select(directory => Directory.GetFiles(directory, "*.csproj")).FirstOrDefault(all => all.Length > 0);
            path = projects is [var project] ? project : throw new UserException(projects is null
                ? $"there is no .csproj file in \"{path}\" or its src directory; create a project with:"
                    + " controlplane plugin new website --project"
                : $"\"{path}\" has several projects; pass one of: {string.Join(", ", projects.Order())}");
        }

        var name = Path.GetFileNameWithoutExtension(path);
        return (File.Exists(path) ? Path.GetExtension(path) : "") switch
        {
            ".cs" => new(path, PluginTemplate.ValidateName(name)),
            ".csproj" => new(path, PluginTemplate.ValidateName(Separators().Replace(name, "-").ToLowerInvariant())),
            _ => throw new UserException(
                $"\"{path}\" is not a C# file or a project; create one with: controlplane plugin new website"),
        };
    }

    /// <summary>Publishes the plug-in and its dependencies, except .NET itself, to a directory.</summary>
    /// <param name="variables">Its environment, which its code may read before it declares anything.</param>
    /// <returns>What the plug-in declares. To get that, it is run once, without a cluster.</returns>
    /// <exception cref="UserException">The build failed. The message includes the compiler's output.</exception>
    public async Task<PluginDeclaration> RunAsync(
        string directory, IReadOnlyDictionary<string, string> variables, CancellationToken cancellationToken)
    {
        await PluginPackage.UnpackAsync(cancellationToken);
        await DotNetSdk.RunAsync(
            $"{Source} does not build", ["publish", Source, "--nologo", "-o", directory, "-p:PublishAot=false"],
            cancellationToken);
        const string Suffix = ".runtimeconfig.json";
        var programs = Directory.GetFiles(directory, $"*{Suffix}").Select(path => path[..^Suffix.Length]).ToList();
        var own = Path.Combine(directory, Path.GetFileNameWithoutExtension(Source));
        var program = programs is [var only] ? only : programs.Find(path => path == own)
            ?? throw new UserException($"{Source} is not a program; set <OutputType>Exe</OutputType> and call"
                + " Plugin.RunAsync(args)");
        var declaration = await ReadDeclarationAsync($"{program}.dll", variables, cancellationToken);

        // The apphost is platform-specific and not needed, because servers load NAME.dll directly.
        File.Delete(program);
        File.Delete($"{program}.exe");
        if (Path.GetFileName(program) != Name)
        {
            AtomicFile.Publish($"{program}.dll", Path.Combine(directory, $"{Name}.dll"), Durability.ProcessCrash);
        }

        var runtimes = Path.Combine(directory, "runtimes");
        foreach (var platform in Directory.Exists(runtimes) ? Directory.GetDirectories(runtimes) : [])
        {
            if (!ServerPlatform().IsMatch(Path.GetFileName(platform))) Directory.Delete(platform, recursive: true);
        }

        return declaration;
    }

    private async Task<PluginDeclaration> ReadDeclarationAsync(
        string assembly, IReadOnlyDictionary<string, string> variables, CancellationToken cancellationToken)
    {
        const string Remedy = "it must start with: return await Plugin.RunAsync(args);";
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(DeclarationTimeout);
        try
        {
            var output = await DotNetSdk.RunAsync(
                $"{Source} builds, but is not a valid plug-in", [assembly, "--declaration"], timeout.Token, variables);
            var line = output.Split('\n')
                .LastOrDefault(line => line.StartsWith(PluginProtocol.DeclarationMark, StringComparison.Ordinal));
            return EmbeddedJson.Read(line?[PluginProtocol.DeclarationMark.Length..]) is JsonObject document
                ? new(document)
                : throw new UserException($"{Source} does not declare its kinds; {Remedy}");
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new UserException(
                $"{Source} has not declared its kinds in {DeclarationTimeout.TotalSeconds} s; {Remedy}");
        }
    }

    // Acme.WebOperator becomes acme-web-operator.
    [GeneratedRegex("[._ ]+|(?<=[a-z0-9])(?=[A-Z])")]
    private static partial Regex Separators();

    [GeneratedRegex(@"\A(unix|linux|linux-(musl-)?(x64|arm64))\z")]
    private static partial Regex ServerPlatform();
}
