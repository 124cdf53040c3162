namespace ControlPlane.Builds.Recipes;

/// <summary>How a project is built and started, unless <c>Appfile.yaml</c> or a Procfile says otherwise.</summary>
/// <param name="Title">What was detected, such as "Node.js with pnpm".</param>
/// <param name="Command">
/// A script that runs in <c>/app</c>, or empty for no build. Only <c>/app</c> becomes part of the image. <c>$HOME</c>
/// is the cache, which must hold nothing that depends on the project's other files.
/// </param>
internal sealed record BuildRecipe(string Title, string BaseImage, string Command)
{
    /// <summary>
    /// Sets <c>$native</c> to a cache for compiled packages. They link against the base image's libraries, so it is
    /// emptied when that image changes.
    /// </summary>
    public const string NativeCache = """
        native=$HOME/native/${BASE_IMAGE##*:}
        if [ -d "$HOME/native" ] && [ ! -d "$native" ]; then rm -rf "$HOME/native"; fi
        mkdir -p "$native"
        """;

    /// <summary>The project files that the recipe honors, apart from that of <see cref="Version"/>.</summary>
    public IReadOnlyList<string> Files { get; init; } = [];

    /// <summary>Null unless the whole build only installs third-party packages.</summary>
    public DependencyStep? Dependencies { get; init; }

    /// <summary>What has chosen the tag of <see cref="BaseImage"/>.</summary>
    public RuntimeVersion Version { get; init; } = new(null, null);

    /// <summary>What may be wrong with <see cref="Command"/>, each with the remedy.</summary>
    public IReadOnlyList<string> Warnings { get; init; } = [];

    /// <summary>Why <see cref="WebCommand"/> is unfit for production, with the remedy, or null.</summary>
    public string? WebProblem { get; init; }

    /// <summary>Like <see cref="WebProblem"/>, for a problem that the app's defaults tolerate.</summary>
    public string? WebWarning { get; init; }

    /// <summary>The usual command of <c>web</c>, if the project has one. It relies on the recipe's build.</summary>
    public string? WebCommand { get; init; }

    /// <summary>The directories whose files <see cref="WebCommand"/> serves as they are, each with its slash.</summary>
    public IReadOnlyList<string> ServedPrefixes { get; init; } = [];

    /// <summary>Build steps that only <see cref="WebCommand"/> needs, such as installing a server.</summary>
    public string WebSetup { get; init; } = "";

    /// <summary><c>NAME=value</c> at run time, after any build, unless the base image sets the name.</summary>
    public IReadOnlyList<string> Defaults { get; init; } = [];

    /// <summary><c>NAME=value</c> during the recipe's own build and afterward. They replace the base image's.</summary>
    public IReadOnlyList<string> Variables { get; init; } = [];

    /// <summary>Null, or a program from the build that runs a job's command in the project's environment.</summary>
    public string? Launcher { get; init; }

    /// <summary>Returns the whole build script.</summary>
    public string ScriptOf(bool usesWebCommand)
    {
        var exports = Variables.Select(variable => $"export {Quote(variable)}");
        string[] steps = [.. exports, Command, usesWebCommand ? WebSetup : ""];
        return string.Join('\n', steps.Where(step => step.Length > 0));
    }

    /// <summary>Returns a string as one word of a shell command.</summary>
    public static string Quote(string word)
    {
        var isPlain = word.Length > 0 && word.All(one => char.IsAsciiLetterOrDigit(one) || "./_-=:@".Contains(one));
        return isPlain ? word : $"'{word.Replace("'", @"'\''")}'";
    }
}

/// <summary>A build whose result depends only on the base image and on these files.</summary>
internal sealed record DependencyStep(IReadOnlyList<string> Files, string Script)
{
    /// <summary>Where <see cref="ProjectScript"/> lists what the project requires.</summary>
    public const string RequirementsFile = ".local/project-requirements.txt";

    /// <summary>
    /// Null, or a build of the source that runs first and becomes the top layer. <see cref="Script"/> then has its
    /// <see cref="RequirementsFile"/> in <c>$requirements</c>.
    /// </summary>
    public string? ProjectScript { get; init; }

    /// <summary>Returns the paths for a layer of some files: each after its parent directories.</summary>
    public static IEnumerable<string> WithParents(IEnumerable<string> files) => files.SelectMany(path =>
        path.Index().Where(one => one.Item == '/').Select(slash => path[..slash.Index]).Append(path)).Distinct();
}
