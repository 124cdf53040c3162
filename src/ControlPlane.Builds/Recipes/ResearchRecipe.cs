using System.Text.Json.Nodes;

namespace ControlPlane.Builds.Recipes;

/// <summary>
/// The Python recipe for jobs. It also reads <c>setup.py</c> and Conda's file, and installs the project in editable
/// mode apart from its packages, so that an edit stores none of them again.
/// </summary>
internal static class ResearchRecipe
{
    public const string CondaImage = "condaforge/miniforge3";

    // A repository with several top-level directories is often no package. Its metadata still lists what it needs.
    private const string InstallProject = $$"""
        mkdir -p .local
        if ! pip_install --no-deps -e . >"$TMPDIR/log" 2>&1; then
          tail -n 8 "$TMPDIR/log"
          echo 'warning: the project cannot be installed as a package; list what it needs in requirements.txt'
        fi
        python3 -I - >{{DependencyStep.RequirementsFile}} <<'END'
        import glob, os, sys
        found = []
        if sys.version_info >= (3, 8):
            from importlib import metadata
            for package in metadata.distributions(path=glob.glob(".local/lib/*/site-packages") + [".", "src"]):
                found += [line for line in package.requires or [] if "extra ==" not in line]
        if not found and os.path.exists("pyproject.toml"):
            try:
                import tomllib
            except ImportError:
                from pip._vendor import tomli as tomllib
            found = tomllib.load(open("pyproject.toml", "rb")).get("project", {}).get("dependencies", [])
        print("\n".join(sorted(set(found))))
        END
        """;

    private const string InstallRequirements = """
        printf '%s\n' "$requirements" >"$TMPDIR/project.txt"; pip_install -r "$TMPDIR/project.txt"
        """;

    // The list that pip gets lacks the project itself.
    private const string OmitProject = """sed -i -E '/^(-e )?\.\r?$/d'""";

    /// <summary>Returns null if the project lists no Python packages.</summary>
    /// <param name="wantsConda">Whether Conda's file takes precedence over pip's.</param>
    public static BuildRecipe? Detect(Project project, bool wantsConda, bool hasGpus = false)
    {
        var pyproject = project.ReadIfValid("pyproject.toml");
        var hasList = project.Existing("requirements.txt", "uv.lock", "poetry.lock", "Pipfile.lock").Count > 0;
        var isForPip = hasList || pyproject.At("project", "dependencies") is not null;
        var conda = CondaFileOf(project);
        if (conda is not null && (wantsConda || !isForPip)) return WithConda(project, conda, hasGpus);
        var isPackage = project.Has("setup.py") || pyproject.At("project") is not null
            || pyproject.At("build-system") is not null;
        var recipe = PythonRecipe.Detect(project);
        if (DjangoRecipe.Matches(project)) return recipe;
        if (isPackage) recipe = WithProject(project, recipe, hasList);
        if (recipe is not { Version.Tag: null } || WheelSeries.Of(project) is not { } pinned) return recipe;
        var minimum = recipe.Version.Minimum;
        if (minimum?.Minor > pinned.Series.Minor) return recipe;
        var note = $"using Python {pinned.Series}, {pinned.Reason}; .python-version names another";
        return recipe with { BaseImage = $"python:{pinned.Series}", Warnings = [note] };
    }

    public static string? CondaFileOf(Project project) =>
        project.Existing("environment.yml", "environment.yaml", "conda.yml", "conda.yaml", "env.yml").FirstOrDefault();

    private static BuildRecipe WithProject(Project project, BuildRecipe? plain, bool hasList)
    {
        var setup = $"{BuildRecipe.NativeCache}\n{PythonRecipe.Functions}";
        var own = project.Existing("pyproject.toml", "setup.py");
        var inputs = hasList ? PythonLockFiles.Of(project, omitsProject: true) : [];

        // Local paths need the full build, and a lock file may say that the project is no package.
        var isLocked = hasList && !project.Has("requirements.txt");
        if (inputs is null || (isLocked && plain!.Dependencies is not null)) return plain!;
        var recipe = hasList ? plain! : PythonRecipe.Of(project, "pip", own, "pip_install .");
        var script = recipe.Command.Replace(PythonRecipe.InstallProject, "");
        if (!hasList) script = $"{setup}\n{InstallRequirements}";
        else if (!isLocked)
        {
            script = $"{OmitProject} requirements.txt\n{script}\n"
                + $"{InstallRequirements} || echo 'warning: only the packages of requirements.txt are installed'";
        }

        return recipe with
        {
            Files = [.. recipe.Files.Union(own)],
            Dependencies = new(inputs, script) { ProjectScript = $"{setup}\n{InstallProject}" },
        };
    }

    private static BuildRecipe WithConda(Project project, string file, bool hasGpus)
    {
        var document = project.ReadIfValid(file);
        var create = CondaScripts.BuildOf(file, document, hasGpus);
        var pip = document.Items("dependencies").SelectMany(one => one.Texts("pip")).Select(line => line.Trim());

        // pip clones an editable repository into the layer of the packages.
        var local = pip.Where(line => PythonLockFiles.IsLocal(line.Replace("-e git+", "git+"))).ToList();
        var kernels = project.Sources.Where(path => path.EndsWith(".cu", StringComparison.Ordinal));
        var kernel = kernels.FirstOrDefault(path => local.Exists(line => line.Contains(path.Split('/')[0])));
        var advice = $"{kernel} needs compilers, which {CondaImage} lacks; list gxx_linux-64 and cuda-nvcc in {file}";

        // Compiled extensions need the environment, and so the full build.
        var isCompiled = project.Read("setup.py").Contains("ext_modules");
        var isApart = local.TrueForAll(line => !isCompiled && IsProject(line));
        var rewrite = $"printf '%s\\n' {BuildRecipe.Quote(WithoutProject(document))} >{file}";
        var script = local.Count == 0 ? create : $"{rewrite}\n{create}";
        return new("Conda", CondaImage, create)
        {
            Files = [file, .. project.Existing("setup.py", "pyproject.toml")],
            Dependencies = isApart ? new DependencyStep([file], script) : null,
            Warnings = kernel is null ? [] : [advice],
            Defaults = ["PYTHONUNBUFFERED=1"],
            Variables = ["CONDA_PREFIX=/app/.local"],
            Launcher = CondaScripts.Launcher,
        };
    }

    // Returns Conda's file as JSON, which is YAML too.
    private static string WithoutProject(JsonNode? document)
    {
        var copy = document?.DeepClone();
        foreach (var entry in copy.Items("dependencies").Where(one => one.Texts("pip").Exists(IsProject)).ToList())
        {
            var others = entry.Texts("pip").FindAll(line => !IsProject(line));
            if (others.Count > 0) entry.SetTexts("pip", others);
            else entry.Parent!.AsArray().Remove(entry);
        }

        return copy?.ToJsonString() ?? "";
    }

    private static bool IsProject(string line) => line.Trim() is "-e ." or "." or "-e ./" or "./" or "--editable .";
}
