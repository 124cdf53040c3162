using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;
using ControlPlane.Images.Publishing;
using ControlPlane.Images.Registries;

namespace ControlPlane.Builds.Building;

/// <summary>Chooses a deploy's base image despite a tag that has moved, or a registry that is down.</summary>
/// <param name="current">The current release, or null if it has no image in the app's repository.</param>
/// <param name="readAsync">Reads an image by its name.</param>
internal sealed class BaseImages(
    LayerPlan plan, AppVersion? current, Func<string, Task<PreparedImage>> readAsync, TerminalWriter notes)
{
    private static readonly OfficialImage[] Official =
    [
        new("python", "PYTHON_VERSION", 2, ["3"]) { Default = new(3, 13, 0) },
        new("node", "NODE_VERSION", 1, ["lts"]),
        new("ruby", "RUBY_VERSION", 2, ["latest", "slim", "3", "4"]),
        new("golang", "GOLANG_VERSION", 2, ["1"]),
        new("php", "PHP_VERSION", 2, ["cli"]),
    ];

    private readonly OfficialImage? _official = Official.FirstOrDefault(one => one.Name == plan.From.Split(':')[0]);

    /// <summary>Returns the value of <see cref="DeployFlags.Base"/>.</summary>
    public string Describe(PreparedImage basis) =>
        VersionOf(basis) is { } version ? $"{plan.From} {version}" : plan.From;

    public async Task<PreparedImage> ChooseAsync()
    {
        try
        {
            var newest = await readAsync(plan.From);
            return await OtherSeriesAsync(newest) is { } name ? await readAsync(name) : newest;
        }
        catch (IOException outage)
            when (outage.InnerException is RegistryException { Failure: not RegistryFailure.Rejected })
        {
            if (!HasSameBase()) throw;
            var last = (await FindCurrentAsync())?.WithoutDirectory([.. plan.Defaults, .. plan.Variables]);
            if (current!.Flags.ContainsKey(DeployFlags.Dependencies)) last = last?.WithoutDirectory([]);
            if (last is null || (plan.IsDetected && VersionOf(last) < plan.MinimumVersion)) throw;
            notes.WriteLine($"warning: using the base image of the current release: {outage.Message}");
            return last;
        }
    }

    // Returns the image to use if the tag leads to a series that the app did not have, or cannot use.
    private async Task<string?> OtherSeriesAsync(PreparedImage newest)
    {
        var tag = plan.From.Split(':')[^1].Split('-');
        if (!plan.IsDetected || _official?.MovingTags.Contains(tag[0]) != true) return null;
        if (SeriesOf(VersionOf(newest)) is not { } offered) return null;
        var minimum = SeriesOf(plan.MinimumVersion);
        var kept = SeriesOf(VersionOf(await FindCurrentAsync()));
        if (kept < minimum || (int.TryParse(tag[0], out var major) && kept?.Major != major)) kept = null;
        var usual = _official.Default < offered && _official.Default is { } mature ? mature : offered;
        var wanted = kept ?? (usual < minimum ? minimum! : usual);
        if (wanted == offered) return null;

        var variant = tag[^1] is "slim" or "cli" ? $"-{tag[^1]}" : "";
        var name = $"{_official.Name}:{wanted.ToString(_official.SeriesLength)}{variant}";
        var reason = kept is null && wanted != usual ? "which the project needs"
            : "until the project names another version";
        notes.WriteLine($"{plan.From} is now {VersionOf(newest)}; using {name}, {reason}");
        return name;
    }

    private bool HasSameBase()
    {
        if (current is null) return false;
        if (current.Flags.TryGetValue(DeployFlags.Base, out var last)) return last.Split(' ')[0] == plan.From;

        // Otherwise the image was prebuilt, unless its release is older than both flags.
        return !current.Flags.ContainsKey(DefaultsMarkers.Flag)
            && current.Flags.GetValueOrDefault(DeployPlanner.FromFlag) == plan.From;
    }

    private async Task<PreparedImage?> FindCurrentAsync()
    {
        try
        {
            return current is null ? null : await readAsync(current.Image);
        }
        catch (IOException lost)
        {
            // A deploy is the repair for that.
            notes.WriteLine($"warning: the last base image is unknown: {lost.Message}");
            return null;
        }
    }

    private Version? VersionOf(PreparedImage? image) =>
        _official is null ? null : RuntimeVersion.Parse(image?.FindVariable(_official.Variable));

    private Version? SeriesOf(Version? version) => RuntimeVersion.Parse(version?.ToString(_official!.SeriesLength));

    /// <param name="Variable">Has the runtime's version.</param>
    /// <param name="MovingTags">Those of our choices that move on to each new series.</param>
    private sealed record OfficialImage(string Name, string Variable, int SeriesLength, string[] MovingTags)
    {
        /// <summary>The series of a new project, or null for the newest. Binary packages follow late.</summary>
        public Version? Default { get; init; }
    }
}
