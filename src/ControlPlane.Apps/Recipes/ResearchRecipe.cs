using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;

namespace ControlPlane.Apps.Recipes;

/// <summary>
/// The Python recipe for jobs. It also reads <c>setup.py</c> and Conda's file, and installs the project in editable
/// mode apart from its packages, so that an edit stores none of them again.
/// </summary>
internal static partial class ResearchRecipe
{
    private const string CondaImage = "condaforge/miniforge3";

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

    // The lists that an installer gets lack the project itself.
    private const string OmitProject = """sed -i -E '/^ *(- +)?(-e )?\.\r?$/d'""";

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
    public static BuildRecipe? Detect(Project project)
    {
        var pyproject = project.ReadIfValid("pyproject.toml");
        var hasList = project.Existing("requirements.txt", "uv.lock", "poetry.lock", "Pipfile.lock").Count > 0;
        var conda = project.Existing("environment.yml", "environment.yaml", "conda.yml", "conda.yaml", "env.yml");
        var prefersConda = conda.Count > 0 && !hasList && pyproject.At("project", "dependencies") is null;
        if (prefersConda) return WithConda(project, conda[0]);
        var isPackage = project.Has("setup.py") || pyproject.At("project") is not null
            || pyproject.At("build-system") is not null;
        var recipe = PythonRecipe.Detect(project);
        if (DjangoRecipe.Matches(project)) return recipe;
        if (isPackage) recipe = WithProject(project, recipe, hasList);
        if (recipe is not { Version.Tag: null } || SeriesForTorch(project) is not { } series) return recipe;
        return recipe with { BaseImage = $"python:{series}" };
    }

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
        var local = pip.Where(PythonLockFiles.IsLocal).ToList();

        // Compiled extensions need the environment, and so the full build.
        var isCompiled = project.Read("setup.py").Contains("ext_modules");
        var isApart = local.TrueForAll(line => !isCompiled && line is ("-e ." or "."));
        var script = local.Count == 0 ? create : $"{OmitProject} {file}\n{create}";
        return new("Conda", CondaImage, create)
        {
            Files = [file, .. project.Existing("setup.py", "pyproject.toml")],
            Dependencies = isApart ? new DependencyStep([file], script) : null,
            Defaults = ["PYTHONUNBUFFERED=1"],
            Variables = ["CONDA_PREFIX=/app/.local"],
        };
    }

    // The newest series for which PyPI has wheels of a pinned PyTorch, if that is below the default.
    private static string? SeriesForTorch(Project project)
    {
        var lists = project.Read("requirements.txt") + project.Read("setup.py") + project.Read("pyproject.toml");
        if (TorchPin().Match(lists) is not { Success: true } pin) return null;
        return Version.Parse(pin.Groups[1].Value) switch
        {
            { Major: 0 } or { Major: 1, Minor: < 4 } => "3.7",
            { Major: 1, Minor: < 8 } => "3.8",
            { Major: 1, Minor: < 11 } => "3.9",
            { Major: 1 } => "3.10",
            { Major: 2, Minor: < 2 } => "3.11",
            { Major: 2, Minor: < 5 } => "3.12",
            _ => null,
        };
    }

    [GeneratedRegex(@"(?<![\w-])torch *== *([0-9]{1,2}\.[0-9]{1,2})")]
    private static partial Regex TorchPin();
}
