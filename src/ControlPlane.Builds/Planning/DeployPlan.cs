using ControlPlane.Builds.Recipes;

namespace ControlPlane.Builds.Planning;

/// <summary>Where an app's image comes from, and what runs in it.</summary>
/// <param name="Processes">Commands by process name, with the default <c>web</c>.</param>
/// <param name="Flags">What the next deploy remembers, by annotation.</param>
internal closed record DeployPlan(SortedDictionary<string, string> Processes, Dictionary<string, string> Flags)
{
    /// <summary>Lines for the user that say what was detected.</summary>
    public List<string> Report { get; init; } = [];

    public List<string> Warnings { get; init; } = [];
}

/// <summary>The directory, built or as it is, becomes a layer on a base image.</summary>
/// <param name="From">The base image, or the path of its archive.</param>
/// <param name="BuildScript">Empty if there is no build.</param>
internal sealed record LayerPlan(
    SortedDictionary<string, string> Processes, Dictionary<string, string> Flags, string From, string BuildScript)
    : DeployPlan(Processes, Flags)
{
    /// <summary>Whether the project's files have chosen the base image, and not the user.</summary>
    public bool IsDetected { get; init; }

    /// <summary>The directories that the recipe's own <c>web</c> command serves, if that is used.</summary>
    public IReadOnlyList<string> ServedPrefixes { get; init; } = [];

    /// <summary>Can replace <see cref="BuildScript"/>, or is null.</summary>
    public DependencyStep? Dependencies { get; init; }

    /// <summary>The lowest version of the runtime that the project accepts, or null.</summary>
    public Version? MinimumVersion { get; init; }

    /// <summary><c>NAME=value</c>, for names that the base image does not set.</summary>
    public IReadOnlyList<string> Defaults { get; init; } = [];

    /// <summary><c>NAME=value</c>, which replace the base image's.</summary>
    public IReadOnlyList<string> Variables { get; init; } = [];

    /// <summary>Null, or a program from the build that precedes a job's command.</summary>
    public string? Launcher { get; init; }
}

/// <summary>The user's own builder makes the image.</summary>
/// <param name="Dockerfile">Relative to the directory.</param>
internal sealed record DockerfilePlan(
    SortedDictionary<string, string> Processes, Dictionary<string, string> Flags, string Dockerfile)
    : DeployPlan(Processes, Flags);

/// <param name="Image">A prebuilt image, or the path of its archive.</param>
internal sealed record ImagePlan(
    SortedDictionary<string, string> Processes, Dictionary<string, string> Flags, string Image)
    : DeployPlan(Processes, Flags);
