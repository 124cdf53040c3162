using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>The scripts that create a Conda environment in <c>/app/.local</c>, and activate it.</summary>
internal static partial class CondaScripts
{
    public const string Launcher = "/app/.local/bin/conda-launch";

    // Programs for any CUDA 12 run on all drivers since 525.
    private static readonly Version DefaultCuda = new(12, 9);

    private const string Create = """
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

    /// <param name="environment">The content of <paramref name="file"/>.</param>
    /// <param name="hasGpus">Whether the job has GPUs. Conda cannot detect them in the build's pod.</param>
    public static string BuildOf(string file, JsonNode? environment, bool hasGpus)
    {
        var cuda = $"export CONDA_OVERRIDE_CUDA=\"${{CONDA_OVERRIDE_CUDA-{CudaOf(environment)}}}\"\n";
        return $"""
            {BuildRecipe.NativeCache}
            file={file}
            {(hasGpus ? cuda : "")}{Create}
            mkdir -p /app/.local/bin
            printf '%s\n' {BuildRecipe.Quote(LauncherOf(environment))} >{Launcher}
            chmod +x {Launcher}
            """;
    }

    // Packages write their activation scripts for Bash. The job's own variables take precedence over the file's.
    private static string LauncherOf(JsonNode? environment)
    {
        var names = (environment.Object("variables") ?? []).Select(one => one.Key).Where(key => Name().IsMatch(key));
        return $$"""
            #!/bin/bash
            launch_command=("$@")
            set --
            launch_given=$(for name in {{string.Join(' ', names)}}; do declare -p $name 2>/dev/null; done)
            unset CONDA_PREFIX CONDA_SHLVL
            if command -v conda >/dev/null; then launch_script=$(conda shell.posix activate /app/.local)
            else launch_script=$("$(command -v micromamba || echo mamba)" shell activate -s bash -p /app/.local)
            fi || exit
            eval "$launch_script" >&2
            eval "$launch_given"
            exec "${launch_command[@]}"
            """;
    }

    private static Version CudaOf(JsonNode? environment)
    {
        var pins = (environment.At("dependencies") as JsonArray ?? []).OfType<JsonValue>()
            .Select(spec => CudaPin().Match($"{spec}")).Where(pin => pin.Success);
        return pins.Select(pin => Version.Parse($"{pin.Groups[1].Value}.9")).Append(DefaultCuda).Max()!;
    }

    [GeneratedRegex(@"\A[A-Za-z_][A-Za-z0-9_]*\z")]
    private static partial Regex Name();

    [GeneratedRegex(@"\bcuda-version[ =>]+([0-9]{1,3})\b")]
    private static partial Regex CudaPin();
}
