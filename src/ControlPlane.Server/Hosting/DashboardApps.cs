using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.ApiServer.Images;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Server.Hosting;

/// <summary>Gives the dashboard the code of <c>controlplane app</c>.</summary>
internal sealed class DashboardApps(IDashboardUser user, ILogHistory history) : IAppAccess, ILogHistory
{
    private static readonly TimeSpan RolloutTimeout = TimeSpan.FromMinutes(5), BackupTimeout = TimeSpan.FromDays(1);

    /// <summary>The registry in which a rollback moves <c>latest</c>, or null.</summary>
    public ImageRegistry? Images { get; init; }

    public IEnumerable<ReleaseRow> ReleasesOf(App app, IEnumerable<ResourceObject> configMaps)
    {
        var stored = configMaps.ToDictionary(one => one.Name);
        var key = new AppKey(app.Metadata.Namespace!, app.Metadata.Name);
        return from release in AppRelease.VerifiedAmong(stored.Values.Select(one => one.ToDocument()), app)
               let item = stored[AppRelease.ObjectNameOf(key.Name, release.Number)]
               let version = release.Version
               select new ReleaseRow(item, key, release.Number, release.Description, release.User,
                   item.As<ConfigMap>().Metadata.CreationTimestamp, version.Image, version.Processes)
               {
                   ConfigSecret = version.ConfigSecret,
               };
    }

    public Uri? UrlOf(ResourceObject ingress) => AppAddress.UrlOf(ingress.ToDocument())?.Url;

    public IEnumerable<FailedDeployRow> FailedDeploysOf(App? app) => FailedDeploy.AllOf(app)
        .Select(one => new FailedDeployRow(one.Time, one.Description, one.User, one.Reason, one.IsInterrupted))
        .Reverse();

    public IAsyncEnumerable<HistoryLine> ReadLogAsync(
        AppKey app, HistoryQuery query, CancellationToken cancellationToken)
    {
        user.Require(app.LogPermission);
        return new AppLogReader(StoreOf(app), history).ReadDescribedAsync(query, cancellationToken);
    }

    public Task RollBackAsync(AppKey app, int number, CancellationToken cancellationToken) => RunAsync(async () =>
    {
        var request = new AppRequest { Action = AppAction.Rollback, Release = number };
        await RequestsOf(app).RunAsync(request, cancellationToken);
        bool May(string verb) => user.May(new(verb, ImageTag.Resource, app.Namespace));
        if (Images is null || !May("create") || !May("update")) return;
        var digest = (await StoreOf(app).CurrentAsync(cancellationToken)).Version.Image.Split('@')[^1];
        await Images.TagAsync(app.Namespace, app.Name, digest, "latest", cancellationToken);
    });

    public Task RestartAsync(AppKey app, string process, CancellationToken cancellationToken)
    {
        var request = new AppRequest { Action = AppAction.Restart, Processes = [process] };
        return RunAsync(() => RequestsOf(app).RunAsync(request, cancellationToken));
    }

    public Task SetVariableAsync(AppKey app, string name, string value, CancellationToken cancellationToken) =>
        RunAsync(() => new ConfigChange(RequestsOf(app), [(name, value)]).RunAsync(cancellationToken));

    public Task RunScheduleAsync(AppKey app, string schedule, CancellationToken cancellationToken) =>
        RunAsync(() => DetachedRun.StartAsync(StoreOf(app), [schedule], cancellationToken));

    public Task BackUpAsync(AppKey app, string engine, CancellationToken cancellationToken) => RunAsync(async () =>
    {
        var known = DatabaseEngine.All.FirstOrDefault(one => one.Name == engine)
            ?? throw ApiErrors.BadRequest($"\"{engine}\" is not a database; correct the StatefulSet's labels");
        var store = StoreOf(app);
        var key = store.KeyOf(StatefulSet.Resource, DatabaseObjects.NameOf(app.Name, known));
        var claim = DatabaseTemplate.ClaimOf((await store.Client.GetAsync(key, cancellationToken)).ToDocument());
        var backup = await new BackupRequests(store, claim).RunAsync(BackupTimeout, cancellationToken);
        if (backup.Status.Phase == VolumeCopyPhase.Succeeded) return;
        var state = backup.Status.CompletionTime is null ? "has not finished yet" : $"failed: {backup.Status.Message}";
        throw new UserException($"volumebackup/{backup.Metadata.Name} {state}");
    });

    private static async Task RunAsync(Func<Task> command)
    {
        try
        {
            await command();
        }
        catch (InputException invalid)
        {
            throw ApiErrors.BadRequest(invalid.Message);
        }
        catch (UserException failure)
        {
            throw ApiErrors.NotNow(failure.Message);
        }
    }

    private AppStore StoreOf(AppKey app) => new(user.Client, app.Namespace, app.Name);

    private AppRequests RequestsOf(AppKey app)
    {
        var report = new ReleaseReport(StoreOf(app), this, TerminalWriter.Null, TerminalWriter.Null);
        return new(StoreOf(app), report, RolloutTimeout);
    }

    // The report of a failed rollback quotes the last lines of a process.
    IAsyncEnumerable<HistoryLine> ILogHistory.ReadAsync(HistoryQuery query, CancellationToken cancellationToken)
    {
        user.Require(new("get", Pod.Resource, query.Namespace, null, "log"));
        return history.ReadAsync(query, cancellationToken);
    }
}
