using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Building;
using ControlPlane.Builds.Planning;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;
using ControlPlane.Images.Registries;

namespace ControlPlane.Cli.Jobs;

/// <summary>Builds and pushes a job's image, from the base, packages and data of earlier jobs where it can.</summary>
/// <param name="target">The repository of the namespace's jobs.</param>
internal sealed class JobImageBuilder(
    DeployRequest request, Cluster cluster, Terminal terminal, ImagePublisher publisher, ImageReference target)
{
    private const string PackagesPrefix = "packages.";

    private readonly ImageIndex _index = new(cluster.Client, cluster.Namespace);

    public async Task<JobImage> BuildAsync(DeployPlan plan, List<string> files, AppVersion app, CancellationToken stop)
    {
        await _index.LoadAsync(stop);
        var data = new DataLayers(request.Directory, publisher, _index);
        var layered = plan as LayerPlan;
        if (layered is not null && AppImageBuilder.InstallsApart(layered, request.Directory))
        {
            // The archive of a base image is not packed on top of itself.
            var archive = !DeployPlanner.IsArchive(layered.From) ? null
                : SlashPath.FromLocal(Path.GetRelativePath(request.Directory, layered.From));
            files = files.FindAll(path => path != archive);
            files = data.Split(files, keepsSources: layered.Dependencies?.ProjectScript is not null);
            if (data.Summary is { } summary) terminal.Error.WriteLine(summary);
            if (!request.Rebuilds) await data.FindEarlierAsync(digest => FindAsync(digest, stop));
        }

        var baseKey = BaseKeyOf(layered);
        var packages = _index.Entries.Where(entry => entry.Key.StartsWith(PackagesPrefix, StringComparison.Ordinal));
        using var builder = new AppImageBuilder(request, cluster, terminal, publisher, target, hasDefaultPort: false)
        {
            KnownDependencies = [.. packages.Select(entry => $"{entry.Key[PackagesPrefix.Length..]}@{entry.Value}")],
            Basis = baseKey is null || request.Rebuilds ? null : await FindAsync(_index.Find(baseKey), stop),
            AddData = image => data.AddTo(image, stop),
        };
        if (builder.Basis is not null)
        {
            terminal.Error.WriteLine($"Using {layered!.From} as in earlier jobs; --rebuild updates it");
        }

        var (_, buildAsync) = await builder.PrepareAsync(plan, files, app, current: null, stop);
        var built = await buildAsync();
        await builder.PushAsync(built.Image, stop);
        var dependencies = built.App.Flags.GetValueOrDefault(DeployFlags.Dependencies);
        if (dependencies?.Split('@') is [var key, var installed]) _index.Add(PackagesPrefix + key, installed);
        if (baseKey is not null) await RecordBaseAsync(baseKey, builder.Basis!, stop);
        data.Record(built.Image);
        if (await _index.SaveAsync(stop) is { } problem)
        {
            terminal.Error.WriteLine($"warning: the next job will reuse nothing of this image: {problem}");
        }

        // Another image may have its settings or data in its own home.
        var home = $"/{DirectoryLayer.Root}";
        var isHomeKept = built.Image.FindVariable("HOME") == home && built.Image.WorkingDirectory == home;
        return new(built.App.Image, built.App.UserId ?? AppBuild.DefaultUserId)
        {
            Directory = built.Image.WorkingDirectory is ['/', _, ..] directory ? directory : null,
            Launcher = layered?.Launcher is { } launcher ? [launcher] : built.App.Launcher,
            HasHome = built.App.UserId is not null,
            PythonUserBase = isHomeKept ? built.Image.FindVariable("PYTHONUSERBASE") ?? $"{home}/.local" : null,
            Dependencies = dependencies,
            Base = baseKey is null ? null : $"@{builder.Basis!.Digest}",
        };
    }

    // An archive and an image of this cluster are always at hand, and change only when their user wants that.
    private static string? BaseKeyOf(LayerPlan? plan)
    {
        if (plan is null || DeployPlanner.IsArchive(plan.From)) return null;
        if (plan.From.StartsWith($"{ImageTag.RegistryHost}/", StringComparison.Ordinal)) return null;
        return ImageIndex.KeyOf("base", $"{plan.From} {plan.IsDetected} {plan.MinimumVersion}");
    }

    // Its layers are there already.
    private async Task RecordBaseAsync(string key, PreparedImage basis, CancellationToken stop)
    {
        await publisher.PushAsync(basis, target with { Tag = null, Digest = basis.Digest }, stop);
        _index.Add(key, $"{basis.Digest}");
    }

    // Only a digest is taken from the index, so that its writer cannot select another namespace's image.
    private async Task<PreparedImage?> FindAsync(string? text, CancellationToken stop)
    {
        if (ContentDigest.TryParse(text) is not { } digest) return null;
        try
        {
            return await publisher.ResolveAsync(target with { Tag = null, Digest = digest }, stop);
        }
        catch (IOException gone) when (gone.InnerException is RegistryException { Failure: RegistryFailure.Rejected })
        {
            return null;
        }
    }
}
