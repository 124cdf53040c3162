using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Recipes;
using ControlPlane.Images;

namespace ControlPlane.Builds.Planning;

/// <summary>
/// Decides how a directory becomes an image (ADR 172). A flag takes precedence over Appfile.yaml, that over the last
/// deploy's flags, and those over what the files suggest.
/// </summary>
/// <param name="processes">The Procfile's, with <c>--command</c>.</param>
internal sealed partial class DeployPlanner(
    DeployRequest request, Project project, SortedDictionary<string, string> processes, AppSettings settings)
{
    public const string PortFlag = AppVersion.FlagAnnotationPrefix + "port";
    public const string FromFlag = AppVersion.FlagAnnotationPrefix + "from";

    private const string IsFromDetectedFlag = AppVersion.FlagAnnotationPrefix + "from-detected";
    private const string MethodFlag = AppVersion.FlagAnnotationPrefix + "method";
    private const string ByDockerfile = "dockerfile", ByImage = "image", WithoutRecipe = "none";

    /// <summary>The flags of the app's last deploy. Empty for a new app.</summary>
    public IReadOnlyDictionary<string, string> Stored { get; init; } = new Dictionary<string, string>();

    public string Namespace { get; init; } = "default";

    /// <summary>A job stores no method, so its choice of a Dockerfile must not depend on its command.</summary>
    public bool IsForJob { get; init; }

    private string? CustomBuild => settings.Build.Command;

    private string? MainCommand => processes.GetValueOrDefault(Procfile.Web)
        ?? processes.FirstOrDefault(process => process.Key != Procfile.Release).Value;

    // Not by existence: a project may well have a file or directory named "node".
    public static bool IsArchive(string image) => Path.IsPathFullyQualified(image) || ArchivePath().IsMatch(image);

    /// <exception cref="InputException">The directory does not say how to build or start it.</exception>
    public DeployPlan Plan()
    {
        if (request.Image is { } image) return PlanImage(image);
        project.Commands = string.Join('\n', processes.Values);
        var declared = DeclaredBase();
        if (settings.Build.Dockerfile is { } chosen)
        {
            if (declared is null && CustomBuild is null) return PlanDockerfile(chosen);
            throw new InputException($"{Appfile.FileName}: build.dockerfile excludes build.command, from and "
                + "--from; remove one of them");
        }

        var dockerfile = declared is null && CustomBuild is null ? FindDockerfile() : null;
        if (dockerfile is not null && Stored.GetValueOrDefault(MethodFlag) == ByDockerfile)
        {
            return PlanDockerfile(dockerfile);
        }

        var given = declared ?? (WasBaseGiven() ? StoredBase() : null);
        var stack = MainCommand is { } command ? StackFor(command, given is not null) : StackWithWeb();
        if (MayBuildJvm(given is not null) && !YieldsJvmTo(stack) && AppStack.Jvm.Detect(project) is { } jvm)
        {
            if (dockerfile is not null && YieldsToDockerfile(AppStack.Jvm, jvm)) return PlanDockerfile(dockerfile);
            return PlanLayer(AppStack.Jvm, jvm, given ?? jvm.BaseImage, isGiven: given is not null);
        }

        if (given is null && IsInOtherLanguage(stack))
        {
            if (dockerfile is not null && !Stored.ContainsKey(FromFlag)) return PlanDockerfile(dockerfile);
            stack = null;
        }

        var recipe = stack?.Detect(project);
        if (dockerfile is not null && recipe is not null && YieldsToDockerfile(stack!, recipe))
        {
            return PlanDockerfile(dockerfile);
        }

        var interpreterImage = AppStack.ImageOf(AppStack.ProgramOf(MainCommand ?? ""));
        var from = given ?? recipe?.BaseImage ?? interpreterImage ?? StoredBase();
        var canStart = MainCommand is not null || recipe is not null;
        if (canStart && from is not null) return PlanLayer(stack, recipe, from, isGiven: given is not null);
        return dockerfile is not null ? PlanDockerfile(dockerfile) : throw Unplannable();
    }

    private bool YieldsToDockerfile(AppStack stack, BuildRecipe recipe)
    {
        if (Stored.ContainsKey(FromFlag)) return false;
        if (IsForJob) return stack == AppStack.Jvm;
        var lacksWeb = MainCommand is null && (recipe.WebProblem ?? recipe.WebWarning) is not null;
        return !settings.RequestsBuild && (lacksWeb || ProcessWarnings.OfMissingPrograms(stack, processes).Any());
    }

    private bool MayBuildJvm(bool isBaseGiven)
    {
        if (CustomBuild is not null && MainCommand is null) return false;
        if (!isBaseGiven || MainCommand is null) return true;

        // A given image is often a JRE, for a jar that is already built.
        var wantsRecipe = settings.RequestsBuild && CustomBuild is null;
        return wantsRecipe || Stored.GetValueOrDefault(MethodFlag) == AppStack.Jvm.Name;
    }

    // A JVM project may have a package.json for its assets, or a Gemfile for its docs.
    private bool YieldsJvmTo(AppStack? other)
    {
        var method = Stored.GetValueOrDefault(MethodFlag);
        if (other is not null && method == other.Name) return true;
        var program = AppStack.ProgramOf(MainCommand ?? "");
        if (other?.Programs.Contains(program) == true || AppStack.ImageOf(program) is not null) return true;
        if (other is null || other == AppStack.Node || other == AppStack.Static) return false;
        if (method == AppStack.Jvm.Name || AppStack.Jvm.Programs.Contains(program)) return false;
        return other.Detect(project)?.WebCommand is not null;
    }

    // Such a project often has a package.json for its assets.
    private bool IsInOtherLanguage(AppStack? stack)
    {
        if (CustomBuild is not null) return false;
        if (stack is not null && stack != AppStack.Node) return false;
        if (Stored.GetValueOrDefault(MethodFlag) == AppStack.Node.Name) return false;
        var startsNode = AppStack.Node.Programs.Contains(AppStack.ProgramOf(MainCommand ?? ""));
        return !startsNode && ProjectFiles.FindAboveNode(project) is not null;
    }

    private ImagePlan PlanImage(string image)
    {
        // The next deploy of the directory builds it as the last one did.
        var flags = FlagsOf(ByImage);
        if (Stored.ContainsKey(FromFlag)) flags.Remove(MethodFlag);
        foreach (var flag in (string[])[MethodFlag, FromFlag, IsFromDetectedFlag])
        {
            if (Stored.TryGetValue(flag, out var value)) flags[flag] = value;
        }

        return new(WithWeb(AppVersion.EntryPoint), flags, image)
        {
            Report = [$"No build: releasing {image}"],
            Warnings = UnusedSettings("--image", "from", "build"),
        };
    }

    private DockerfilePlan PlanDockerfile(string dockerfile)
    {
        if (!File.Exists(Path.Combine(request.Directory, dockerfile)))
        {
            throw new InputException($"{Appfile.FileName}: build.dockerfile is \"{dockerfile}\", which does not "
                + "exist; give a path relative to that file");
        }

        var warnings = UnusedSettings(dockerfile, "build.config", "build.cache", "build.cpu", "build.memory");
        var workspace = Workspace.Around(request.Directory, AppStack.OfManifest(project));
        if ((workspace?.Sibling ?? workspace?.LockFile) is { } missing)
        {
            warnings.Add($"{workspace!.Member} is part of a workspace, and its build would lack {missing}; "
                + $"if it needs that, deploy the workspace's root with build.dockerfile in {Appfile.FileName}");
        }

        return new(WithWeb(AppVersion.EntryPoint), FlagsOf(ByDockerfile), dockerfile)
        {
            Report = [$"Detected {dockerfile}"],
            Warnings = warnings,
        };
    }

    private LayerPlan PlanLayer(AppStack? stack, BuildRecipe? recipe, string from, bool isGiven)
    {
        var flags = FlagsOf(stack?.Name ?? WithoutRecipe);
        flags[FromFlag] = from;
        flags[IsFromDetectedFlag] = isGiven ? "false" : "true";
        var web = MainCommand is null ? recipe!.WebCommand : null;
        var script = CustomBuild ?? recipe?.ScriptOf(usesWebCommand: web is not null) ?? "";
        if (stack == AppStack.Jvm && script.Length > 0)
        {
            script = JvmScripts.WithLauncher(script);
            flags[AppVersion.JvmFlag] = "true";
        }

        // The version is the base image's, which a recipe does not choose if one is given.
        List<string> used = [.. recipe?.Files ?? []];
        if (!isGiven && recipe?.Version.File is { } versionFile && !used.Contains(versionFile)) used.Add(versionFile);
        List<string> report = recipe is null ? [] : [$"Detected {recipe.Title}: {string.Join(", ", used)}"];
        if (web is not null) report.Add($"web: {web}");
        if (script.Length == 0) report.Add("No build: the files are deployed as they are");
        else if (CustomBuild is not null) report.Add($"Building with build.command of {Appfile.FileName}");
        if (WorkspaceProblem(stack) is { } incomplete) throw new InputException(incomplete);
        if (web is not null && recipe!.WebProblem is { } unfit) throw new InputException(unfit);
        if (!isGiven && recipe?.Version.Problem is { } unknown)
        {
            throw new InputException($"{unknown}; write a version number there, or set from in {Appfile.FileName}");
        }

        var warnings = new List<string>();
        if (web is not null && recipe!.WebWarning is { } tolerated) warnings.Add(tolerated);
        if (stack is not null && recipe is not null) warnings.AddRange(WarningsOf(stack, recipe, isGiven));
        return new(web is null ? processes : WithWeb(web), flags, from, script)
        {
            Defaults = recipe?.Defaults ?? [],
            Variables = CustomBuild is null ? recipe?.Variables ?? [] : [],
            Report = report,
            Warnings = [.. warnings, .. project.Warnings, .. IgnoredFiles(used, hasRecipe: recipe is not null)],
            Dependencies = CustomBuild is null ? recipe?.Dependencies : DeclaredStep(script),
            IsDetected = !isGiven,
            ServedPrefixes = web is null ? [] : recipe!.ServedPrefixes,
            MinimumVersion = recipe?.Version.Minimum,
        };
    }

    private DependencyStep? DeclaredStep(string script)
    {
        if (settings.Build.Inputs.Count == 0) return null;
        var files = new List<string>();
        foreach (var pattern in settings.Build.Inputs)
        {
            var glob = new Regex($"^{Regex.Escape(pattern.TrimEnd('/')).Replace(@"\*", "[^/]*")}(/|$)");
            if (project.Paths.Where(path => glob.IsMatch(path)).ToList() is not [_, ..] matches)
            {
                throw new InputException($"{Appfile.FileName}: build.inputs has \"{pattern}\", which matches no file "
                    + "of the image; correct or remove it");
            }

            files.AddRange(matches);
        }

        return new([.. files.Distinct()], script);
    }

    private List<string> WarningsOf(AppStack stack, BuildRecipe recipe, bool isBaseGiven)
    {
        var warnings = new List<string>();
        if (stack == AppStack.Node && processes.TryGetValue(Procfile.Web, out var web))
        {
            warnings.AddRange(ProcessWarnings.OfDevelopmentServer(project, web));
        }

        if (CustomBuild is not null) return warnings;
        warnings.AddRange(recipe.Warnings);
        if (!isBaseGiven) warnings.AddRange(ProcessWarnings.OfMissingPrograms(stack, processes));
        return warnings;
    }

    private string? WorkspaceProblem(AppStack? stack)
    {
        if (CustomBuild is not null || Workspace.Around(request.Directory, stack) is not { } workspace) return null;
        if ((workspace.Sibling ?? workspace.LockFile) is not { } missing) return null;
        return $"{workspace.Member} is part of a workspace, and its build would lack {missing}; deploy the "
            + "workspace's root, with a Procfile or --command that starts this member";
    }

    private List<string> IgnoredFiles(List<string> used, bool hasRecipe)
    {
        var warnings = new List<string>();
        var dockerfile = FindDockerfile();
        if (dockerfile is not null)
        {
            warnings.Add($"ignoring {dockerfile}; to build it, set build.dockerfile in {Appfile.FileName}");
        }

        // A script of the user's may read any file.
        var ignored = ProjectFiles.Ignored(project, [.. used, dockerfile]);
        if (ignored.Count == 0 || CustomBuild is { Length: > 0 }) return warnings;
        var fields = hasRecipe ? "from or build.command" : "build";
        var names = string.Join(", ", ignored);
        warnings.Add($"ignoring {names}; if the app needs that, set {fields} in {Appfile.FileName}");
        return warnings;
    }

    private AppStack? StackFor(string command, bool isBaseGiven)
    {
        var wantsBuild = settings.RequestsBuild;
        var present = AppStack.All.Where(stack => stack != AppStack.Static && stack.Detect(project) is not null);

        // A base image that the user has chosen has the tools of the last build, and maybe no others.
        if (isBaseGiven && Stored.Count > 0)
        {
            var method = Stored.GetValueOrDefault(MethodFlag) ?? AppStack.OfManifest(project)?.Name ?? WithoutRecipe;
            if (method == WithoutRecipe && !wantsBuild) return AppStack.OfManifest(project);
            var kept = AppStack.All.FirstOrDefault(stack => stack.Name == method && stack != AppStack.Static);
            if (kept?.Detect(project) is not null) return kept;
        }

        var program = AppStack.ProgramOf(command);
        var named = AppStack.All.FirstOrDefault(stack => stack.Programs.Contains(program));
        if (named?.Detect(project) is not null) return named;
        var hasOtherBase = isBaseGiven || AppStack.ImageOf(program) is not null;
        return AppStack.OfManifest(project) ?? (hasOtherBase && !wantsBuild ? null : present.FirstOrDefault());
    }

    // Only the first stack counts: the package.json or index.html of a Flask app does not start it.
    private AppStack? StackWithWeb()
    {
        var stack = AppStack.All.FirstOrDefault(one => one.Detect(project) is not null);
        if (stack != AppStack.Static)
        {
            return CustomBuild is null && stack?.Detect(project)?.WebCommand is not null ? stack : null;
        }

        return FindDockerfile() is not null || StaticRecipe.IsProgram(project) ? null : stack;
    }

    private string? DeclaredBase()
    {
        if (request.From is not null) return request.From;
        var from = settings.From;
        if (from is null) return null;
        if (IsArchive(from)) return Path.GetFullPath(from, request.Directory);
        try
        {
            ImageReference.Parse(from);
            return from;
        }
        catch (FormatException wrong)
        {
            throw new InputException($"{Appfile.FileName}: from: {wrong.Message}");
        }
    }

    private bool WasBaseGiven()
    {
        if (Stored.GetValueOrDefault(IsFromDetectedFlag) is { } isDetected) return isDetected == "false";
        if (CustomBuild is not null) return true;
        return !DefaultsMarkers.LooksDetected(Stored.GetValueOrDefault(FromFlag));
    }

    // Anyone who can edit the app controls this value, so it must not select a local file or the image of another
    // namespace.
    private string? StoredBase()
    {
        if (Stored.GetValueOrDefault(FromFlag) is not { } last) return null;
        var isForeign = last.Split('/') is [ImageTag.RegistryHost, var owner, ..] && owner != Namespace;
        return IsArchive(last) || isForeign
            ? throw new InputException($"the last deploy used {last}: specify --from again") : last;
    }

    // Not among the project's files: a .dockerignore often lists it.
    private string? FindDockerfile() => ((string[])["Dockerfile", "Containerfile"])
        .FirstOrDefault(name => File.Exists(Path.Combine(request.Directory, name)));

    private Dictionary<string, string> FlagsOf(string method)
    {
        var flags = new Dictionary<string, string> { [MethodFlag] = method };
        if ((request.Port ?? Stored.GetValueOrDefault(PortFlag)) is { } port) flags[PortFlag] = port;
        flags[DefaultsMarkers.Flag] = DefaultsMarkers.Current;
        if (request.Push is { } push) flags[DeployFlags.Commit] = push.Commit;
        return flags;
    }

    private SortedDictionary<string, string> WithWeb(string command)
    {
        var all = new SortedDictionary<string, string>(processes, StringComparer.Ordinal);
        all.TryAdd(Procfile.Web, command);
        return all;
    }

    private List<string> UnusedSettings(string method, params string[] fields) =>
        [.. fields.Where(settings.IsSet).Select(field => $"{Appfile.FileName}: {field} has no effect with {method}")];

    private InputException Unplannable()
    {
        var found = ProjectFiles.Ignored(project, []);
        if (found.FindAll(DotNetRecipe.IsProject) is [var first, _, ..] webProjects)
        {
            var assembly = Path.GetFileNameWithoutExtension(first);
            return new($"there are several web projects ({string.Join(", ", webProjects)}). Leave the others out with "
                + $"a .dockerignore line such as \"{webProjects[1]}\", to deploy {assembly}, or add a Dockerfile");
        }

        var files = found.Count == 0 ? "" : $" ({string.Join(", ", found)})";
        if (MainCommand is { } command)
        {
            return new($"there is no default image for this project{files}: add a Dockerfile, or set --from to an "
                + $"image that can run \"{command}\"");
        }

        var path = Path.Combine(request.Directory, nameof(Procfile));
        var problem = File.Exists(path) ? "has no long-running process" : "does not exist";
        var shown = request.Push is null ? path : $"the Procfile of {Path.GetFileName(request.Directory)}";
        return new($"{shown} {problem}, and no start command was detected{files}. Write a line such as "
            + "\"web: python3 app.py\" into it, add a Dockerfile, or use --command or --image");
    }

    [GeneratedRegex(@"^[./]|\.(tgz|tar(\.\w+)?)\z")]
    private static partial Regex ArchivePath();
}
