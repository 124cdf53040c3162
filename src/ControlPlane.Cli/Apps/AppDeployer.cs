using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Access;
using ControlPlane.Builds.Building;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;
using ControlPlane.Builds.Sources;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Runtime;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;

namespace ControlPlane.Cli.Apps;

/// <summary>Builds a directory, releases it as an app, and prints its URL.</summary>
internal sealed class AppDeployer(DeployRequest request, Terminal terminal)
{
    // The user waits for the build's error.
    private static readonly TimeSpan ReportTimeout = TimeSpan.FromSeconds(3);

    /// <summary>If set, gets the App as YAML, and nothing is released.</summary>
    public Terminal? ManifestOutput { get; init; }

    /// <param name="connect">Called once the directory's files are valid. The deployer disposes the result.</param>
    /// <exception cref="UserException">The input is invalid, or the build or the release has failed.</exception>
    public async Task DeployAsync(Func<Cluster> connect, CancellationToken stop)
    {
        var definition = AppDefinition.Read(request);
        var name = AppNameResolver.ForDeploy(request.Name, request.Directory);
        var files = request.Image is null ? await FileSelection.SelectAsync(request, stop) : new([], []);
        using var cluster = connect();
        var store = new AppStore(cluster.Client, cluster.Namespace, name);
        var session = new AppSession(cluster, store, terminal, request.Timeout) { Registries = request.Registries };
        if (!request.IsDryRun) session.NameTarget();
        var last = (await store.ReleasesAsync(stop)).LastOrDefault();
        await PushGuard.CheckAsync(request.Push, last, definition.Settings, stop);
        var current = last?.Version;
        if (current is not null && AppDefinition.HasOnlyImage(request)) definition = definition.InheritFrom(current);
        var settings = definition.Settings;
        files.RequireDecision(current, settings);
        var previous = await store.ListAsync(Deployment.Resource, stop);
        var isAdopted = current?.IsAdopted ?? previous.Any(old => DefaultsMarkers.PredatesReleases(old.ToDocument()));
        if (isAdopted && request.Image is null) AdoptedApps.RequireChoices(settings);
        var planner = NewPlanner(store, files.Paths, definition, current?.Flags ?? FlagsIn(previous));
        var plan = Complete(planner.Plan(), definition, files.Paths);
        var origin = request.Image is null ? await SourceOrigin.ReadAsync(request, stop) : null;
        if (origin is not null) plan.Flags[DeployFlags.Origin] = origin;
        Report(plan, files);
        var givenPort = plan.Flags.GetValueOrDefault(DeployPlanner.PortFlag);
        var port = await PortAsync(givenPort, cluster, stop);
        var target = TargetOf(store);
        var app = new AppVersion(name, cluster.Namespace, $"{target}", plan.Processes, port)
        {
            Flags = plan.Flags,
            IsHeadless = port == 0 && givenPort is null,
            Hosts = settings.Hosts,
            Settings = settings,
            UserId = settings.UserId,
            IsAdopted = isAdopted && request.Image is not null,
        }.WithHosts(request.Hosts);

        var mirrors = ImagePush.ParseMirrors(request.Registries);
        using var publisher = await ImagePush.NewPublisherAsync(cluster, mirrors, terminal, stop);
        var hasDefaultPort = givenPort is null && port != 0;
        using var builder = new AppImageBuilder(request, cluster, terminal, publisher, target, hasDefaultPort);
        (app, var buildAsync) = await builder.PrepareAsync(plan, files.Paths, app, current, stop);

        // The controller validates again. This check fails before minutes are spent on a build.
        await ValidateAsync(session, app, origin, stop);
        if (request.IsDryRun)
        {
            await WarnOfLostFilesAsync(store, app, plan, files, image: null, stop);
            Print(new([.. app.NewObjects(request.Timeout)]), request.OutputFormat);
            return;
        }

        (app, var image) = await BuildAsync(session, builder, buildAsync, stop);
        await WarnOfLostFilesAsync(store, app, plan, files, image, stop);
        if (ManifestOutput is { } output)
        {
            var tagged = target with { Tag = AppDestruction.ManifestTagPrefix + image.Digest.Hex[..12] };
            await ImagePush.PushAsync(publisher, image, tagged, terminal, stop);
            await PrintManifestAsync(output, session, app, stop);
            return;
        }

        var release = await ReleaseAsync(session, app, stop);

        // AnnounceAsync moves the tag only in the cluster's own registry.
        if (request.Registry is not null) await ImagePush.PushAsync(publisher, image, target, terminal, stop);
        await DatabaseMaintenance.AnnounceUpdatesAsync(session, app, publisher, plan, stop);
        if (await HostSurvival.ReadAsync(store, stop) is { } survival) terminal.Out.WriteLine(survival.Line);
        await session.AnnounceAsync(release, stop);
    }

    private async Task ValidateAsync(AppSession session, AppVersion app, string? origin, CancellationToken stop)
    {
        var isNameChosen = request.Name is not null && !request.IsCommit;
        if (!isNameChosen)
        {
            // A remote names its app, and CI pushes one repository to several.
            var compared = request.Push is null ? origin : null;
            await RenameGuard.RequireNoRenameAsync(session.Store, request.Directory, compared, stop);
        }

        await new SpecRelease(session, stop).CheckAsync(app);
    }

    private static async Task PrintManifestAsync(
        Terminal output, AppSession session, AppVersion app, CancellationToken stop)
    {
        var manifest = AppSpecs.ManifestOf(await new SpecRelease(session, stop).SpecOfAsync(app), app.Name);

        // A pod can pull only its own namespace's images from the cluster's registry.
        manifest.Metadata()["namespace"] = app.Namespace;
        output.WriteYaml(new JsonArray(manifest));
    }

    private DeployPlan Complete(DeployPlan plan, AppDefinition definition, List<string> paths)
    {
        var directory = request.Directory;
        if (plan is LayerPlan layer) plan = ServedSources.Guard(layer, directory, paths, definition.Settings);
        if (definition.IsInherited)
        {
            plan.Report.Add($"No Procfile or {Appfile.FileName} here: keeping the app's processes and settings");
        }

        if (definition is { IsInherited: false, Settings.NamesDefaults: true })
        {
            plan.Warnings.Add($"{Appfile.FileName}: defaults has no effect, because all apps have the same; remove it");
        }

        plan.Flags[DeployFlags.OmitsIgnored] = "true";

        // Only now is it known whether there is a web process to have settings.
        if (!plan.Processes.ContainsKey(Procfile.Web)) Appfile.Read(directory, plan.Processes.Keys);
        return plan;
    }

    private async Task WarnOfLostFilesAsync(AppStore store, AppVersion app, DeployPlan plan, FileSelection files,
        PreparedImage? image, CancellationToken stop)
    {
        var project = new Project(request.Directory, files.Paths);
        var lost = new LostFiles(project, app, await store.ConfigAsync(null, stop))
        {
            // The volumes of a recipe's base image are the caches of its build tools.
            ImageVolumes = image is null || plan is LayerPlan { IsDetected: true } ? [] : image.Volumes,
            WorkingDirectory = image?.WorkingDirectory is ['/', ..] directory ? directory : "/app",
        };
        terminal.Error.WriteLines(lost.Describe());
    }

    // The controller does not see a build fail.
    private async Task<BuiltApp> BuildAsync(
        AppSession session, AppImageBuilder builder, Func<Task<BuiltApp>> build, CancellationToken stop)
    {
        try
        {
            var built = await build();
            await builder.PushAsync(built.Image, stop);
            return built;
        }
        catch (Exception failure) when (ManifestOutput is null)
        {
            using var limit = new CancellationTokenSource(ReportTimeout);
            var reason = failure is OperationCanceledException ? "it was canceled" : failure.Message;
            await session.NewRequests().ReportFailureAsync(request.Description, reason, limit.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    private DeployPlanner NewPlanner(
        AppStore store, List<string> files, AppDefinition definition, IReadOnlyDictionary<string, string> flags)
    {
        var project = new Project(request.Directory, files);
        return new(request, project, definition.Processes, definition.Settings)
        {
            Stored = flags,
            Namespace = store.Namespace,
        };
    }

    private static IReadOnlyDictionary<string, string> FlagsIn(IReadOnlyList<ResourceObject> deployments) =>
        (deployments is [var first, ..] ? first.As<Deployment>().Metadata.Annotations : null) ?? [];

    // The standard output of a dry run has only the objects, so that it can be piped to `apply`.
    private void Report(DeployPlan plan, FileSelection files)
    {
        (request.IsDryRun ? terminal.Error : terminal.Out).WriteLines(plan.Report);
        var unread = Appfile.MisspelledFilesIn(request.Directory)
            .Select(name => $"ignoring {name}; if it has the app's settings, rename it to {Appfile.FileName}");
        var web = plan.Processes.GetValueOrDefault(Procfile.Web);
        var workers = GunicornWorkers.WarningsOf(new Project(request.Directory, files.Paths), web);
        string[] warnings = [.. plan.Warnings, .. files.Warnings, .. unread, .. workers];
        terminal.Error.WriteLines(warnings.Select(warning => $"warning: {warning}"));
    }

    private ImageReference TargetOf(AppStore store)
    {
        var registry = request.Registry?.TrimEnd('/') ?? $"{ImageTag.RegistryHost}/{store.Namespace}";
        var target = ImagePush.ParseName("--registry", $"{registry}/{store.Name}");

        // A name without a host means Docker Hub, where the user's code must not end up by accident.
        if (target.Registry == ImageReference.DockerHub && !registry.Contains(ImageReference.DockerHub))
        {
            throw new InputException($"--registry: \"{registry}\" must start with a host, such as ghcr.io/team");
        }

        return target;
    }

    private async Task<AppOperation> ReleaseAsync(AppSession session, AppVersion app, CancellationToken stop)
    {
        var (result, _) = await new SpecRelease(session, stop).RunAsync(request.Description, async () =>
        {
            // Another push may have been released during the build.
            var current = (await session.Store.ReleasesAsync(stop)).LastOrDefault();
            var warning = await PushGuard.CheckAsync(request.Push, current, app.Settings, stop);
            if (warning is not null) terminal.Error.WriteLine($"warning: {warning}");
            return app;
        });
        return result;
    }

    private static async Task<int> PortAsync(string? given, Cluster cluster, CancellationToken stop)
    {
        if (given is not null)
        {
            return ushort.TryParse(given, out var port) ? port
                : throw new InputException($"--port: \"{given}\" is not a number from 0 to 65535");
        }

        try
        {
            // Pods of a rootless node share its network, where two versions cannot listen on the same port.
            var nodes = await cluster.Client.ListAsync(
                Node.Resource, new(null, $"{RuntimeLabels.Rootless}=true"), stop);
            return nodes.Items.Count > 0 ? 0 : AppSpecs.DefaultPort;
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return AppSpecs.DefaultPort;
        }
    }

    private void Print(JsonArray objects, string? format)
    {
        var list = new JsonObject { ["apiVersion"] = "v1", ["kind"] = "List", ["items"] = objects };
        if (format == "json") terminal.Out.WriteJson(list);
        else terminal.WriteYaml(objects);
        terminal.Error.WriteLine("Note: these objects are for review, and do not run if you apply them: the image is "
            + "not pushed, and the Secrets and the release are missing. Deploy without --dry-run.");
    }
}
