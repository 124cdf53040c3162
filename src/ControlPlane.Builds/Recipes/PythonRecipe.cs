namespace ControlPlane.Builds.Recipes;

/// <summary>Installs a Python project's packages into <c>/app/.local</c>.</summary>
internal static class PythonRecipe
{
    // A base's Python may be in a virtual environment, which has no user site. Ours then sees that one's packages, and
    // gets its programs. A lock file's tool stays out of the image, and needs no ensurepip.
    public const string Functions = """
        command -v python3 >/dev/null || {
          echo 'The base image has no python3; choose one that has, such as python:3.13 or pytorch/pytorch' >&2; exit 1
        }
        export PYTHONUSERBASE=/app/.local PIP_BREAK_SYSTEM_PACKAGES=1 PIP_DISABLE_PIP_VERSION_CHECK=1
        export PIP_CACHE_DIR="$native/pip" PATH="$PATH:$TMPDIR/tools/bin"
        site_of() { "$1" -I -c 'import sysconfig; print(sysconfig.get_path("purelib"))'; }
        base_venv=$(python3 -I -c 'import sys; print(sys.prefix if sys.prefix != sys.base_prefix else "")')
        copy_programs() {
          for program in "$1"/*; do
            copy=$2/${program##*/}
            [ -f "$program" ] && [ ! -e "$copy" ] || continue
            first=; IFS= read -r first <"$program" 2>/dev/null || :
            case $first in
              '#!'*python*) { echo "#!$2/python3"; tail -n +2 "$program"; } >"$copy"; chmod +x "$copy" ;;
              *) ln -s "$program" "$copy" ;;
            esac
          done
        }
        see_base() {
          [ "$base_venv" ] || return 0
          [ -e /app/.local/pyvenv.cfg ] || python3 -m venv --without-pip --system-site-packages /app/.local
          echo "import site; site.addsitedir('$(site_of python3)')" >"$(site_of /app/.local/bin/python3)/base.pth"
          copy_programs "$base_venv/bin" /app/.local/bin
        }
        pip_install() {
          if [ "$base_venv" ]; then see_base; /app/.local/bin/python3 -m pip install --no-warn-script-location "$@"
          else python3 -m pip install --user --no-warn-script-location "$@"; fi
        }
        need_tool() {
          command -v $1 >/dev/null && return
          python3 -m venv --without-pip "$TMPDIR/tools"; tools=$(site_of "$TMPDIR/tools/bin/python3")
          python3 -m pip install --quiet --target "$tools" "$@"; copy_programs "$tools/bin" "$TMPDIR/tools/bin"
        }
        """;

    // Many apps are no package: setuptools rejects app.py beside static/ and templates/.
    private const string InstallProjectOrDependencies = """
        if ! pip_install .; then
          echo 'The project cannot be installed as a package; installing only its dependencies'
          python3 - >"$TMPDIR/requirements.txt" <<'END'
        import sys
        try:
            import tomllib
        except ImportError:
            from pip._vendor import tomli as tomllib
        project = tomllib.load(open("pyproject.toml", "rb")).get("project", {})
        if "dependencies" not in project:
            sys.exit("pyproject.toml has no project.dependencies; list them there or in requirements.txt")
        print("\n".join(project["dependencies"]))
        END
          pip_install -r "$TMPDIR/requirements.txt"
        fi
        """;

    // Only a lock file's own tool honors its indexes and hashes, and each installs into a virtual environment. This
    // one's site-packages is also that of `pip install --user`. The system's packages would count as installed, so they
    // become visible only afterward.
    private const string CreateEnvironment = """
        python3 -m venv --without-pip /app/.local
        export VIRTUAL_ENV=/app/.local UV_PROJECT_ENVIRONMENT=/app/.local UV_PYTHON=/app/.local/bin/python3
        export UV_PYTHON_DOWNLOADS=never UV_LINK_MODE=copy UV_CACHE_DIR="$native/uv" PIPENV_VERBOSITY=-1
        export POETRY_CACHE_DIR="$native/poetry" PIPENV_CACHE_DIR="$native/pipenv" PIPENV_DONT_LOAD_ENV=1
        """;

    private const string LeaveEnvironment =
        "python3 -m venv --without-pip --system-site-packages /app/.local; unset VIRTUAL_ENV; see_base";

    public const string InstallProject = """
        if [ -f pyproject.toml ] && ! pip_install --no-deps . >"$TMPDIR/log" 2>&1; then
          echo 'The project cannot be installed as a package; only its dependencies are installed'
        fi
        """;

    private const string UvSync = "uv sync --frozen --no-dev --no-install-project --no-editable";

    public static BuildRecipe? Detect(Project project) =>
        InstallerOf(project) is var (tool, files, install) ? Of(project, tool, files, install) : null;

    /// <param name="install">May call <see cref="Functions"/>.</param>
    public static BuildRecipe Of(Project project, string tool, List<string> files, string install)
    {
        var pipenv = project.ReadIfValid("Pipfile").At("requires");
        var pyproject = project.ReadIfValid("pyproject.toml");
        var version = RuntimeVersion.Of(seriesLength: 2,
            (".python-version", project.Find(".python-version", RuntimeVersion.FirstLine)),
            ("runtime.txt", project.Find("runtime.txt", RuntimeVersion.FirstLine)),
            RuntimeVersion.ToolVersion(project, "python"),
            ("Pipfile", pipenv.TextOrNull("python_version") ?? pipenv.TextOrNull("python_full_version")),
            ("pyproject.toml", pyproject.TextOrNull("project", "requires-python")),
            ("pyproject.toml", pyproject.TextOrNull("tool", "poetry", "dependencies", "python")));
        var command = $"{BuildRecipe.NativeCache}\n{Functions}\n{install}";
        var image = $"python:{version.Tag ?? "3"}";
        var recipe = new BuildRecipe($"Python with {tool}", image, command)
        {
            Files = files,
            Version = version,
            Dependencies = PythonLockFiles.Of(project) is { } inputs
                ? new DependencyStep(inputs, command.Replace(InstallProject, "")) : null,

            // Standard output is a pipe, which Python would buffer until the process exits.
            Defaults = ["PYTHONUNBUFFERED=1"],
        };
        return DjangoRecipe.Extend(recipe, project);
    }

    private static (string Tool, List<string> Files, string Command)? InstallerOf(Project project)
    {
        if (project.Has("requirements.txt")) return ("pip", ["requirements.txt"], "pip_install -r requirements.txt");
        if (project.Has("uv.lock"))
        {
            return ("uv", project.Existing("pyproject.toml", "uv.lock"),
                Locked(UvOf(project), $"uv lock --locked\n{UvSync}"));
        }

        if (project.Has("poetry.lock"))
        {
            return ("Poetry", project.Existing("pyproject.toml", "poetry.lock"),
                Locked("poetry", "poetry install --only main --no-root --no-interaction"));
        }

        if (project.Has("Pipfile.lock"))
        {
            return ("Pipenv", project.Existing("Pipfile", "Pipfile.lock"),
                Locked("pipenv", $"{(project.Has("Pipfile") ? "pipenv verify" : "")}\npipenv sync"));
        }

        if (project.Has("pyproject.toml")) return ("pip", ["pyproject.toml"], InstallProjectOrDependencies);

        // django-admin startproject writes no list of dependencies.
        return DjangoRecipe.Matches(project) ? ("pip", [], "pip_install django") : null;
    }

    // Any other version of uv rejects a project that has required-version.
    private static string UvOf(Project project)
    {
        var settings = project.Has("uv.toml") ? project.ReadIfValid("uv.toml")
            : project.ReadIfValid("pyproject.toml").At("tool", "uv");
        if (settings.TextOrNull("required-version")?.Trim() is not [var first, ..] range) return "uv";
        return $"uv {BuildRecipe.Quote(char.IsAsciiDigit(first) ? $"uv=={range}" : $"uv{range}")}";
    }

    /// <param name="tool">Its name, and optionally a requirement for pip.</param>
    private static string Locked(string tool, string install) =>
        $"need_tool {tool}\n{CreateEnvironment}\n{install}\n{LeaveEnvironment}\n{InstallProject}";
}
