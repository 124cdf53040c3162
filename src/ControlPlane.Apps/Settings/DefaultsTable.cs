namespace ControlPlane.Apps.Settings;

/// <summary>The defaults that one release changed for new apps.</summary>
/// <param name="Release">The major and minor version, as in the setting <c>defaults</c>.</param>
/// <param name="Changes">What a deploy prints when an existing app adopts the row.</param>
internal sealed record DefaultsRow(string Release, Func<AppDefaults, AppDefaults> Apply, string[] Changes);

/// <summary>One row of <see cref="AppDefaults"/> for each release. A released row never changes.</summary>
internal static class DefaultsTable
{
    /// <summary>Oldest first.</summary>
    public static IReadOnlyList<DefaultsRow> Rows { get; } =
    [
        new("0.3", before => before with
        {
            DetectsBuild = true,
            ChoosesUser = true,
            RequestsResources = true,
        },
        [
            "A recipe builds the project",
            "Processes run without root, unless `user` is 0",
            "Processes request 50m of CPU and 64Mi of memory, unless they have other requests",
        ]),
        new("0.4", before => before with
        {
            HasServiceLinks = false,
            HasPortInAllProcesses = true,
            StopsWorkersFirst = true,
            RequiresHttpCheck = true,
        },
        [
            "Processes get no variables for Services, such as `NAME_SERVICE_HOST`",
            "All processes get `$PORT`",
            "A worker's old pods exit before its new ones start",
            "A release must pass the HTTP check even if the running version fails it",
        ]),
        new("0.5", before => before with
        {
            ImageVariant = "",
            RecordsBaseImage = true,
            ServesBuildOutput = true,
            RejectsProjectProblems = true,
            IsFastForwardOnly = true,
            HasLongDrain = true,
        },
        [
            "Recipes use the full images of Node.js and Python instead of `-slim`",
            "A Node.js build's output replaces a development server, and Astro responds to unknown paths with 404",
            "A development server, an unknown runtime version, and an outdated or a workspace's lock file are errors",
            "A push that lacks the deployed commit is rejected, unless `fastForwardOnly` is false",
            "An old `web` pod gets SIGTERM after 30 s instead of 3 s, unless it has a volume or `drain`",
        ]),
        new("0.6", before => before with
        {
            ReusesDependencies = true,
            BuildsJvm = true,
            PrefersOtherLanguages = true,
            RecognizesNodePrograms = true,
        },
        [
            "Python packages are installed again only after their list or the base changes, or with `--rebuild`",
            "A recipe builds Maven, Gradle and sbt projects, and Java's `user.home` in any build is the cache",
            "A `package.json` does not select Node.js for a JVM, PHP, Elixir or Rust project, unless it already has",
            "A development server is recognized behind a path, a scope or a version, and NestJS runs `start:prod`",
            "A framework that needs a server is not published as static files",
        ]),
        new("0.7", before => before with
        {
            BacksUpVolumes = true,
            FillsVolumes = true,
            OverlapsOnSharedVolumes = true,
            RestartsHungWeb = true,
            HasMigrationLimit = true,
            RunsSchedulesOnce = true,
            DrainWaitsForRuns = true,
            ChoosesBuildByProcesses = true,
        },
        [
            "A volume is backed up every night, unless it has `backup` or its claim has a schedule",
            "An empty volume gets the image's files at its path",
            "If several `web` replicas already share a volume, the new pods start before the old ones stop",
            "A `web` process that sends no HTTP response for a few minutes is restarted, unless `health` is false",
            "A migration may run for an hour from its start, even if `--timeout` is shorter",
            "A schedule with a fixed local time runs exactly once on a day on which the clocks change",
            "A drain waits for the end of a scheduled run, unless its schedule has `retries`",
            "In any language, a new app's Dockerfile is built only if the recipe cannot start its processes",
        ]),
    ];

    /// <summary>The defaults of a new app.</summary>
    public static AppDefaults Newest { get; } = Combine(Rows);

    /// <summary>Returns the defaults of a release's new apps, or null if it has no row.</summary>
    public static AppDefaults? Find(string? release)
    {
        var index = Rows.ToList().FindIndex(row => row.Release == release);
        return index < 0 ? null : Combine(Rows.Take(index + 1));
    }

    /// <param name="rows">Oldest first.</param>
    public static AppDefaults Combine(IEnumerable<DefaultsRow> rows)
    {
        var defaults = new AppDefaults();
        foreach (var row in rows) defaults = row.Apply(defaults) with { Rows = defaults.Rows.Add(row) };
        return defaults;
    }

    /// <summary>Returns the lines that tell a user what changes. There are none for equal defaults.</summary>
    public static IEnumerable<string> DescribeChanges(AppDefaults before, AppDefaults after)
    {
        foreach (var row in Rows)
        {
            var isWanted = after.Rows.Contains(row);
            if (isWanted == before.Rows.Contains(row) || row.Changes.Length == 0) continue;
            yield return isWanted
                ? $"Adopting the defaults of {row.Release}:"
                : $"Leaving the defaults of {row.Release}, so these no longer apply:";
            foreach (var change in row.Changes) yield return $"  {change}";
        }
    }
}
