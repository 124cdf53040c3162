using System.Text.Json;

namespace ControlPlane.Simulation.Mutants;

/// <summary>
/// Compiles a project with one file replaced. Invokes the compiler directly with the build's arguments, which takes one
/// second instead of ten.
/// </summary>
internal sealed class PatchedProject
{
    // Options that only cost time here: documentation, reference assemblies, symbols and style checks.
    private static readonly string[] LeftOut = [
        "/doc:", "/refout:", "/out:", "/embed:", "/debug", "/additionalfile:", "/analyzerconfig:", "/warnaserror",
        "/reportanalyzer"];

    private static readonly Lazy<string> Compiler = new(FindCompiler);

    private readonly string _directory;
    private readonly List<string> _arguments;

    private PatchedProject(string directory, List<string> arguments)
    {
        _directory = directory;
        _arguments = arguments;
    }

    /// <summary>
    /// Gets the compiler arguments from MSBuild. The project must already be built, so that its references exist.
    /// </summary>
    public static PatchedProject Of(string root, string project)
    {
        var directory = Path.Combine(root, "src", project);
        var result = Tool.Run("dotnet",
        [
            "msbuild", Path.Combine(directory, $"{project}.csproj"), "-t:Compile",
            $"-p:Configuration={BuiltConfiguration}", "-p:ProvideCommandLineArgs=true", "-p:SkipCompilerExecution=true",
            "-p:NonExistentFile=none", "-p:BuildProjectReferences=false", "-getItem:CscCommandLineArgs",
        ], root);
        if (result.ExitCode != 0)
        {
            throw new InvalidOperationException($"{project} cannot be compiled:\n{result.Output}");
        }

        using var json = JsonDocument.Parse(result.Output);
        var arguments = json.RootElement.GetProperty("Items").GetProperty("CscCommandLineArgs").EnumerateArray()
            .Select(item => item.GetProperty("Identity").GetString()!).ToList();
        return new PatchedProject(directory, arguments);
    }

    /// <summary>Returns null on success, and otherwise the compiler's output.</summary>
    /// <param name="sourcePath">The file to replace, relative to the project directory.</param>
    public string? Compile(string sourcePath, string source, string outputPath)
    {
        var directory = Path.GetDirectoryName(outputPath)!;
        var patched = Path.Combine(directory, "Patched.cs");
        File.WriteAllText(patched, source);
        var kept = _arguments.Where(
            argument => !LeftOut.Any(part => argument.StartsWith(part, StringComparison.Ordinal))).ToList();
        var at = kept.IndexOf(sourcePath);
        if (at < 0) return $"{sourcePath} is not part of the project";
        kept[at] = patched;
        var response = Path.Combine(directory, "csc.rsp");
        // Run source generators, but not analyzers.
        File.WriteAllLines(
            response,
            kept.Where(argument => argument != "/noconfig").Append("/skipanalyzers+").Append($"/out:{outputPath}")
                .Select(Quoted));
        var compiled = Tool.Run("dotnet", [Compiler.Value, "/noconfig", $"@{response}"], _directory);
        return compiled.ExitCode == 0 ? null : compiled.Output;
    }

    private static string BuiltConfiguration =>
        AppContext.BaseDirectory.Contains("/Release/", StringComparison.Ordinal) ? "Release" : "Debug";

    private static string FindCompiler()
    {
        var sdk = Tool.Run("dotnet", ["--version"], AppContext.BaseDirectory).Output.Trim();
        var host = Path.GetDirectoryName(Environment.ProcessPath!)!;
        // If the process was started through its apphost, locate dotnet from the runtime directory.
        if (!Directory.Exists(Path.Combine(host, "sdk")))
        {
            host = Path.GetFullPath(Path.Combine(Path.GetDirectoryName(typeof(object).Assembly.Location)!, "../../.."));
        }

        return Path.Combine(host, "sdk", sdk, "Roslyn/bincore/csc.dll");
    }

    private static string Quoted(string argument) =>
        argument.Contains(' ') && !argument.Contains('"') ? $"\"{argument}\"" : argument;
}
