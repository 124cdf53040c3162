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

    private const string CreateCondaEnvironment = """
        export CONDA_PKGS_DIRS="$native/conda" PIP_CACHE_DIR="$native/pip" MAMBA_ROOT_PREFIX="$TMPDIR/mamba"
        export CONDA_ALWAYS_YES=true MAMBA_ALWAYS_YES=true
        conda=$(command -v mamba || command -v micromamba || command -v conda) || {
          echo 'The base image has no conda; choose one that has, such as condaforge/miniforge3' >&2; exit 1
        }
        "$conda" env create --prefix /app/.local --file "$file"
        for site in /app/.local/lib/python3*/site-packages; do
          [ ! -d "$site" ] || printf '/app\n/app/src\n' >"$site/project.pth"
        done
        """;

    /// <summary>Returns null if the project lists no Python packages.</summary>
    /// <param name="wantsConda">Whether Conda's file takes precedence over pip's.</param>
    public static BuildRecipe? Detect(Project project, bool wantsConda)
    {
        var pyproject = project.ReadIfValid("pyproject.toml");
        var hasList = project.Existing("requirements.txt", "uv.lock", "poetry.lock", "Pipfile.lock").Count > 0;
        var isForPip = hasList || pyproject.At("project", "dependencies") is not null;
        if (CondaFileOf(project) is { } conda && (wantsConda || !isForPip)) return WithConda(project, conda);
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

    private static BuildRecipe WithConda(Project project, string file)
    {
        var create = $"{BuildRecipe.NativeCache}\nfile={file}\n{CreateCondaEnvironment}";
        var document = project.ReadIfValid(file);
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
