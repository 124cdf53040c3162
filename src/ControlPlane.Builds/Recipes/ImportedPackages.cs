using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>The recipe for a project that lists no packages: the well-known ones that its script imports.</summary>
/// <remarks>
/// Only unindented imports count, without which the script cannot start. A name is never guessed, since anybody can
/// register a module's name on PyPI.
/// </remarks>
internal static partial class ImportedPackages
{
    private const int FilesMax = 200;

    private static readonly HashSet<string> SameName =
    [
        "accelerate", "einops", "h5py", "imageio", "keras", "lightgbm", "lightning", "matplotlib", "networkx", "numpy",
        "omegaconf", "pandas", "requests", "scipy", "seaborn", "sympy", "tensorflow", "timm", "torch", "torchaudio",
        "torchvision", "tqdm", "transformers", "wandb", "xgboost",
    ];

    private static readonly Dictionary<string, string> OtherName = new()
    {
        ["PIL"] = "pillow",
        ["cv2"] = "opencv-python-headless",
        ["pytorch_lightning"] = "pytorch-lightning",
        ["skimage"] = "scikit-image",
        ["sklearn"] = "scikit-learn",
        ["yaml"] = "pyyaml",
    };

    /// <summary>Returns null if the command's scripts import none of them, or if it runs pip itself.</summary>
    public static BuildRecipe? Detect(Project project, string command)
    {
        var wrappers = FilesIn(project, command, ".sh").Select(project.Read);
        var commands = string.Join('\n', wrappers.Prepend(command));
        if (commands.Contains(" install ", StringComparison.Ordinal) || DjangoRecipe.Matches(project)) return null;
        var scripts = FilesIn(project, commands, ".py");
        var packages = new SortedSet<string>(scripts.SelectMany(one => Of(project, one)), StringComparer.Ordinal);
        if (packages.Count == 0) return null;
        var recipe = PythonRecipe.Of(project, "pip", scripts, $"pip_install {string.Join(' ', packages)}");
        var note = $"installing what the code imports: {string.Join(", ", packages)}; for other packages or fixed "
            + "versions, list all in requirements.txt";
        return recipe with { Dependencies = new([], recipe.Command), Warnings = [note] };
    }

    /// <summary>Returns the files of the project that the commands name, and that have the extension.</summary>
    public static List<string> FilesIn(Project project, string commands, string extension) =>
    [
        .. commands.Split([' ', '\t', '\n', ';', '"', '\''])
            .Where(word => word.EndsWith(extension, StringComparison.Ordinal))
            .Select(word => word.StartsWith("./", StringComparison.Ordinal) ? word[2..] : word)
            .Where(project.Has).Distinct(),
    ];

    private static IEnumerable<string> Of(Project project, string script)
    {
        // Python looks for modules in the script's directory first.
        var root = script[..(script.LastIndexOf('/') + 1)];
        List<string> files = [script];
        for (var index = 0; index < Math.Min(files.Count, FilesMax); index++)
        {
            var code = LongString().Replace(project.Read(files[index]), "");
            var modules = Import().Matches(code).SelectMany(line => line.Groups["module"].Captures);
            foreach (var module in modules.Select(capture => capture.Value))
            {
                var top = module.Split('.')[0];
                var path = root + module.Replace('.', '/');
                var own = project.Existing(
                    $"{root}{top}.py", $"{root}{top}/__init__.py", $"{path}.py", $"{path}/__init__.py");
                files.AddRange([.. own.Except(files)]);
                if (own.Count > 0) continue;
                if (SameName.Contains(top)) yield return top;
                if (OtherName.TryGetValue(top, out var package)) yield return package;
            }
        }
    }

    [GeneratedRegex(@"^(from +(?<module>\w[\w.]*) +import\b|import +((?<module>\w[\w.]*)( +as +\w+)?( *, *)?)+)",
        RegexOptions.Multiline | RegexOptions.ExplicitCapture)]
    private static partial Regex Import();

    [GeneratedRegex("\"\"\".*?\"\"\"|'''.*?'''", RegexOptions.Singleline)]
    private static partial Regex LongString();
}
