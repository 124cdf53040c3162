using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Access;
using ControlPlane.Builds.Building;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;
using ControlPlane.Builds.Sources;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;
using ControlPlane.Images.Registries;

namespace ControlPlane.Cli.Jobs;

/// <summary>The image that a job's tasks run.</summary>
/// <param name="Name">With a digest, so that neither an edit nor a moved tag changes waiting work.</param>
internal sealed record JobImage(string Name, long UserId = AppBuild.DefaultUserId)
{
    /// <summary>Names the repository, the build's pod and its cache, which a namespace's jobs share.</summary>
    public const string BuildName = "job-run";

    /// <summary>Whether the user can write to the image's <c>$HOME</c>.</summary>
    public bool HasHome { get; init; }

    /// <summary>
    /// Null unless the image's <c>$HOME</c> is <c>/app</c>, which is kept. A task then gets another one for its caches,
    /// and Python must still find the user's packages here.
    /// </summary>
    public string? PythonUserBase { get; init; }

    public bool NeedsOtherHome => PythonUserBase is not null;

    /// <summary>The words that precede the command, to set up the environment of Conda or the JVM.</summary>
    public string[] Launcher { get; init; } = [];

    /// <inheritdoc cref="DeployFlags.Dependencies"/>
    public string? Dependencies { get; init; }

    /// <inheritdoc cref="JobMarkers.Base"/>
    public string? Base { get; init; }

    /// <summary>Where the tasks start, unless that is the root or unknown.</summary>
    public string? Directory { get; init; }

    public static async Task<JobImage> PrepareAsync(
        JobRequest job, Cluster cluster, Terminal terminal, CancellationToken stop)
    {
        var mirrors = ImagePush.ParseMirrors(job.Registries);
        using var publisher = await ImagePush.NewPublisherAsync(cluster, mirrors, terminal, stop);
        var request = new DeployRequest(job.Directory)
        {
            From = job.From,
            Image = job.Image,
            Command = string.Join(' ', job.Command),
            Timeout = job.BuildTimeout,
            Rebuilds = job.Rebuilds,
            OmitsGenerated = true,
        };
        var definition = AppDefinition.Read(request);
        var settings = definition.Settings;
        if (job.Image is { } given && !DeployPlanner.IsArchive(given))
        {
            var pinned = await PinAsync(publisher, ImagePush.ParseName("--image", given), terminal, stop);
            return new($"{pinned}", settings.UserId ?? AppBuild.DefaultUserId);
        }

        var files = job.Image is null ? await FileSelection.SelectAsync(request, stop) : new([], []);
        var project = new Project(job.Directory, files.Paths);
        var plan = JobPlanner.Plan(request, project, definition, hasGpus: job.Gpus > 0);
        if (job.Image is null) terminal.Error.WriteLines(plan.Report);
        terminal.Error.WriteLines(plan.Warnings.Concat(files.Warnings).Select(warning => $"warning: {warning}"));
        var target = ImagePush.ParseName("--namespace", $"{ImageTag.RegistryHost}/{cluster.Namespace}/{BuildName}");
        var store = new AppStore(cluster.Client, cluster.Namespace, BuildName);
        var app = new AppVersion(BuildName, cluster.Namespace, $"{target}", plan.Processes, Port: 0)
        {
            Flags = plan.Flags,
            Settings = settings,
            UserId = settings.UserId,
        };
        var builder = new JobImageBuilder(request, cluster, terminal, publisher, target);
        return await builder.BuildAsync(plan, files.Paths, app, stop);
    }

    // The image is not copied: one with CUDA would fill the cluster's registry.
    private static async Task<ImageReference> PinAsync(
        ImagePublisher publisher, ImageReference name, Terminal terminal, CancellationToken stop)
    {
        try
        {
            return name.Digest is null ? await publisher.PinAsync(name, stop) : name;
        }
        catch (IOException failure) when (failure.InnerException is RegistryException cause)
        {
            if (cause.Failure == RegistryFailure.Rejected)
            {
                throw new UserException($"{failure.Message}; check the name, log in, or give --image a digest");
            }

            // The nodes may have a mirror, or the image itself.
            terminal.Error.WriteLine($"warning: tasks get whatever the tag names when they start: {failure.Message}");
            return name;
        }
    }
}
