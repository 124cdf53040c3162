using System.Collections.Immutable;

namespace ControlPlane.Apps.Settings;

/// <summary>
/// The defaults that differ between apps, because a release changes them only for new ones. The initial values are
/// those of the oldest apps, and the rows of <see cref="DefaultsTable"/> change them.
/// </summary>
internal sealed record AppDefaults
{
    /// <summary>The rows that these values result from, oldest first. Decide by the values, not by the rows.</summary>
    public ImmutableList<DefaultsRow> Rows { get; init; } = [];

    /// <summary>Whether a recipe builds the project without the setting <c>build</c>.</summary>
    public bool DetectsBuild { get; init; }

    /// <summary>Whether the deploy chooses the processes' user without the setting <c>user</c>.</summary>
    public bool ChoosesUser { get; init; }

    /// <summary>Whether processes request the CPU and memory of <see cref="SettingDefaults"/>.</summary>
    public bool RequestsResources { get; init; }

    /// <summary>Whether pods get Kubernetes' variables for the Services of their namespace.</summary>
    public bool HasServiceLinks { get; init; } = true;

    public bool HasPortInAllProcesses { get; init; }

    /// <summary>Whether the old pods of a worker exit before its new ones start.</summary>
    public bool StopsWorkersFirst { get; init; }

    /// <summary>Whether a release must pass the HTTP check even if the running version fails it.</summary>
    public bool RequiresHttpCheck { get; init; }

    /// <summary>The suffix of an official image's tag. Only the full images have a compiler and libraries.</summary>
    public string ImageVariant { get; init; } = "-slim";

    /// <summary>Whether a release without the name of a base image is known to have a prebuilt image.</summary>
    public bool RecordsBaseImage { get; init; }

    /// <summary>Whether a Node.js project without a server for production is served by what its build writes.</summary>
    public bool ServesBuildOutput { get; init; }

    /// <summary>Whether a problem such as an outdated lock file is an error instead of a warning.</summary>
    public bool RejectsProjectProblems { get; init; }

    public bool IsFastForwardOnly { get; init; }

    /// <summary>Whether an old <c>web</c> pod may finish slow requests. A new Deployment always allows that.</summary>
    public bool HasLongDrain { get; init; }

    /// <summary>Whether a language without a recipe takes precedence over Node.js.</summary>
    public bool PrefersOtherLanguages { get; init; }

    /// <summary>Whether Maven, Gradle and sbt have a recipe, and Java's home in any build is the cache.</summary>
    public bool BuildsJvm { get; init; }

    /// <summary>Whether any spelling of a development server counts, and a framework's need for a server.</summary>
    public bool RecognizesNodePrograms { get; init; }

    /// <summary>Whether third-party packages get a layer of their own, which later deploys reuse.</summary>
    public bool ReusesDependencies { get; init; }

    /// <summary>Whether a volume without the setting <c>backup</c> gets a schedule.</summary>
    public bool BacksUpVolumes { get; init; }

    /// <summary>Whether an empty volume gets the image's files at its path.</summary>
    public bool FillsVolumes { get; init; }

    /// <summary>Whether the old and new <c>web</c> pods overlap if the old ones already share their volumes.</summary>
    public bool OverlapsOnSharedVolumes { get; init; }

    /// <summary>Whether a <c>web</c> process that has stopped responding is restarted.</summary>
    public bool RestartsHungWeb { get; init; }

    /// <summary>Whether a running migration has a time limit of its own, instead of <c>--timeout</c>.</summary>
    public bool HasMigrationLimit { get; init; }

    /// <summary>Whether a schedule with a fixed local time runs once on the days on which the clocks change.</summary>
    public bool RunsSchedulesOnce { get; init; }

    /// <summary>Whether a drain waits for a scheduled run that has no retries.</summary>
    public bool DrainWaitsForRuns { get; init; }

    /// <summary>Whether the processes decide between a recipe and a Dockerfile, instead of the language.</summary>
    public bool ChoosesBuildByProcesses { get; init; }
}
