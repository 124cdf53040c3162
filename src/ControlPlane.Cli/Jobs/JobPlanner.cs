using ControlPlane.Apps.Settings;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;

namespace ControlPlane.Cli.Jobs;

/// <summary>Decides how a directory becomes a job's image: as for a deploy, but with the recipe for research.</summary>
internal static class JobPlanner
{
    /// <exception cref="InputException">The directory does not say how to build it.</exception>
    public static DeployPlan Plan(
        DeployRequest request, Project project, AppDefinition definition, bool hasGpus = false)
    {
        var (processes, settings) = definition;
        var planner = new DeployPlanner(request, project, processes, settings) { IsForJob = true };
        if (request.Image is not null || settings.Build.Command is not null) return planner.Plan();
        var hasCondaBase = (request.From ?? settings.From)?.Split(':')[0] == ResearchRecipe.CondaImage;
        var wantsConda = hasCondaBase && settings.RequestsBuild;

        // As with uv, a script's own list replaces the project's.
        var recipe = wantsConda ? null : InlineScript.Detect(project, request.Command ?? "");
        recipe ??= ResearchRecipe.Detect(project, wantsConda, hasGpus);
        LayerPlan plan;
        try
        {
            var usual = planner.Plan();
            if (usual is not LayerPlan layered) return usual;
            plan = layered;
        }
        catch (InputException) when (IsUnrecognized())
        {
            plan = new(processes, [], "python:3", BuildScript: "") { IsDetected = true };
        }

        // A base image that the user has chosen may have the environment already.
        var isPython = plan.BuildScript.Contains(PythonRecipe.Functions, StringComparison.Ordinal);
        var isOpen = plan.BuildScript.Length == 0
            && (plan.IsDetected ? plan.From.StartsWith("python:", StringComparison.Ordinal) : settings.RequestsBuild);
        if (isOpen && plan.IsDetected) recipe ??= ImportedPackages.Detect(project, request.Command ?? "");
        if (recipe is null || !(isPython || isOpen)) return plan.BuildScript.Length > 0 ? plan : WithoutBuild(plan);
        recipe = PipPitfalls.Avoid(project, recipe, hasDefaultBase: plan.IsDetected);
        return plan with
        {
            From = plan.IsDetected ? recipe.BaseImage : plan.From,
            BuildScript = recipe.ScriptOf(usesWebCommand: false),
            Dependencies = recipe.Dependencies,
            Defaults = recipe.Defaults,
            Variables = recipe.Variables,
            Launcher = recipe.Launcher,
            MinimumVersion = recipe.Version.Minimum,
            Report = [$"Detected {recipe.Title}: {string.Join(", ", recipe.Files)}"],
            Warnings =
            [
                .. project.Warnings, .. IgnoredFiles(project, recipe),
                .. plan.IsDetected ? recipe.Warnings.Concat(MissingLauncher(request.Command ?? "")) : [],
            ],
        };

        // As for `bash run.sh` or `torchrun`, which name no language.
        bool IsUnrecognized() => PythonRecipe.Detect(project) is null && settings.Build.Dockerfile is null
            && (request.From ?? settings.From) is null
            && (recipe is not null || project.Sources.Any(path => path.EndsWith(".py", StringComparison.Ordinal)));

        LayerPlan WithoutBuild(LayerPlan empty)
        {
            var remedy = recipe is null
                ? $"list them in requirements.txt, or set build.command in {Appfile.FileName}"
                : $"to install {recipe.Files[0]}, write `build: {{}}` in {Appfile.FileName}";
            return empty with { Report = [$"No packages are installed: the job has those of {empty.From}; {remedy}"] };
        }
    }

    private static IEnumerable<string> IgnoredFiles(Project project, BuildRecipe recipe)
    {
        var conda = ResearchRecipe.CondaFileOf(project);
        if (conda is not null && !recipe.Files.Contains(conda))
        {
            yield return $"ignoring {conda}; to install that instead, write "
                + $"`{{from: {ResearchRecipe.CondaImage}, build: {{}}}}` in {Appfile.FileName}";
        }

        if (ProjectFiles.Ignored(project, [.. recipe.Files, recipe.Version.File, conda]) is [_, ..] others)
        {
            var names = string.Join(", ", others);
            yield return $"ignoring {names}; if the job needs that, set build in {Appfile.FileName}";
        }
    }

    // The tool that has installed the packages stays out of the image.
    private static IEnumerable<string> MissingLauncher(string command) =>
        command.Split(' ') is [("uv" or "poetry" or "pipenv") and var tool, "run", ..]
            ? [$"the image has the packages, but not {tool}; write `python FILE` or a program without `{tool} run`"]
            : [];
}
