using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>Handles the entries of a job's <c>requirements.txt</c> on which a plain install or import fails.</summary>
internal static class PipPitfalls
{
    private const string List = "requirements.txt";
    private const string Install = $"pip_install -r {List}";

    // These patterns are valid both in .NET and as POSIX extended expressions.
    private const string NameEnd = "([^A-Za-z0-9._-]|$)";
    private const string NeedsNvcc = "causal[-_]conv1d|flash[-_]attn|mamba[-_]ssm|openfold";
    private const string NeedsTorch =
        $"^({NeedsNvcc}|detectron2|pytorch[-_]fast[-_]transformers|torch[-_](cluster|scatter|sparse)){NameEnd}";

    // Their setup.py imports PyTorch, which pip hides from a build, and installs only afterward.
    private const string InstallInTwoSteps = $"""
        sed -E '/{NeedsTorch}/d' {List} >.first.txt
        pip_install setuptools wheel -r .first.txt
        rm .first.txt
        pip_install --no-build-isolation -r {List}
        """;

    private static readonly Substitute[] Substitutes =
    [
        new("opencv-python", NameEnd, "opencv-python-headless", "needs a desktop's libraries"),
        new("sklearn", "([^A-Za-z0-9._=-]|$)", "scikit-learn", "is a former name that cannot be installed"),
    ];

    /// <param name="hasDefaultBase">Whether the base is the official image of Python.</param>
    public static BuildRecipe Avoid(Project project, BuildRecipe recipe, bool hasDefaultBase)
    {
        var list = project.Read(List);

        // With hashes, pip accepts only the exact list.
        var isFixed = list.Contains("--hash", StringComparison.Ordinal);
        if (isFixed || !recipe.Command.Contains(Install, StringComparison.Ordinal)) return recipe;
        var install = project.Find(List, NeedsTorch) is null ? Install : InstallInTwoSteps;
        var warnings = recipe.Warnings.ToList();
        foreach (var (name, end, other, problem) in hasDefaultBase ? Substitutes : [])
        {
            var isListed = Regex.IsMatch(list, $"^{name}{end}", RegexOptions.Multiline);
            if (!isListed || list.Contains(other, StringComparison.Ordinal)) continue;
            install = $"sed -i -E 's/^{name}{end}/{other}\\1/' {List}\n{install}";
            warnings.Add($"installing {other} instead of {name}, which {problem}");
        }

        if (hasDefaultBase && project.Find(List, $"^({NeedsNvcc}){NameEnd}") is { } package)
        {
            warnings.Add($"{package} needs CUDA's compiler, which {recipe.BaseImage} lacks; add --from with a devel "
                + "tag of pytorch/pytorch");
        }

        var step = recipe.Dependencies;
        return recipe with
        {
            Command = recipe.Command.Replace(Install, install),
            Dependencies = step is null ? null : step with { Script = step.Script.Replace(Install, install) },
            Warnings = warnings,
        };
    }

    /// <param name="End">A group that matches what may follow the name.</param>
    private sealed record Substitute(string Name, string End, string Other, string Problem);
}
