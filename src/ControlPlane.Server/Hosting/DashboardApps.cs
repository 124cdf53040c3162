using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Images;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Operations;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Rollouts;
using ControlPlane.Client.Http;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Server.Hosting;

/// <summary>Gives the dashboard the code of <c>controlplane app</c>.</summary>
internal sealed class DashboardApps(IDashboardUser user, string userName, IPodLogs logs, ILogHistory history)
    : IAppAccess, ILogSource
{
    private const int LogBytesMax = 64 * 1024;

    private static readonly TimeSpan RolloutTimeout = TimeSpan.FromMinutes(5);

    /// <summary>The registry in which a rollback moves <c>latest</c>, or null.</summary>
    public ImageRegistry? Images { get; init; }

    public ReleaseRow? ReleaseOf(ResourceObject configMap)
    {
        var metadata = configMap.As<ConfigMap>().Metadata;
        if (metadata.Labels?.ContainsKey(AppRelease.Label) != true) return null;
        try
        {
            var release = AppRelease.Of(configMap);
            var version = release.Version;
            return release.ObjectName != configMap.Name ? null : new(
                configMap, new AppKey(version.Namespace, version.Name), release.Number, release.Description,
                release.User, metadata.CreationTimestamp, version.Image, version.Processes)
            {
                ConfigSecret = version.ConfigSecret,
            };
        }
        catch (UserException)
        {
            // One team's malformed ConfigMap must not break the page for others.
            return null;
        }
    }

    public Uri? UrlOf(ResourceObject ingress) => AppAddress.UrlOf(ingress.ToDocument())?.Url;

    public IEnumerable<FailedDeployRow> FailedDeploysOf(AppKey app, IEnumerable<ResourceObject> configMaps)
    {
        var key = StoreOf(app).KeyOf(ConfigMap.Resource, DeployJournal.NameOf(app.Name));
        return DeployJournal.FailuresIn(configMaps.FirstOrDefault(one => one.Key == key))
            .Select(one => new FailedDeployRow(one.Time, one.Description, one.User, one.Reason, one.IsInterrupted))
            .Reverse();
    }

    public IAsyncEnumerable<HistoryLine> ReadLogAsync(
        AppKey app, HistoryQuery query, CancellationToken cancellationToken)
    {
        user.Require(app.LogPermission);
        return new AppLogReader(StoreOf(app), history).ReadDescribedAsync(query, cancellationToken);
    }

    public Task RollBackAsync(AppKey app, int number, CancellationToken cancellationToken) => RunAsync(async () =>
    {
        await ReleaserOf(app).RollBackAsync(number, cancellationToken);
        bool May(string verb) => user.May(new(verb, ImageTag.Resource, app.Namespace));
        if (Images is null || !May("create") || !May("update")) return;
        var digest = (await StoreOf(app).CurrentAsync(cancellationToken)).Version.Image.Split('@')[^1];
        await Images.TagAsync(app.Namespace, app.Name, digest, "latest", cancellationToken);
    });

    public Task RestartAsync(AppKey app, string process, CancellationToken cancellationToken) =>
        RunAsync(() => AppChanges.RestartAsync(ReleaserOf(app), [process], cancellationToken));

    public Task SetVariableAsync(AppKey app, string name, string value, CancellationToken cancellationToken) =>
        RunAsync(() => AppChanges.ConfigureAsync(ReleaserOf(app), [(name, value)], cancellationToken));

    public Task RunScheduleAsync(AppKey app, string schedule, CancellationToken cancellationToken) =>
        RunAsync(() => AppRun.DetachAsync(StoreOf(app), [schedule], cancellationToken));

    public Task BackUpAsync(AppKey app, string engine, CancellationToken cancellationToken)
    {
        var known = DatabaseEngine.All.FirstOrDefault(one => one.Name == engine)
            ?? throw ApiErrors.BadRequest($"\"{engine}\" is not a database; correct the StatefulSet's labels");
        return RunAsync(() => DatabaseSession.BackUpSilentlyAsync(StoreOf(app), known, cancellationToken));
    }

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

    private AppReleaser ReleaserOf(AppKey app) =>
        new(new ReleaseContext(StoreOf(app), this, userName, TerminalWriter.Null, TerminalWriter.Null, RolloutTimeout));

    // The report of a failed rollback quotes the last lines of a process.
    async Task<Stream> ILogSource.OpenAsync(
        string @namespace, string pod, LogQuery query, CancellationToken cancellationToken)
    {
        user.Require(new("get", Pod.Resource, @namespace, pod, "log"));
        var tail = new PodLogQuery(@namespace, pod, query.Container!, query.Previous, TailLines: query.TailLines);
        var text = new MemoryStream();
        await foreach (var chunk in logs.ReadAsync(tail, cancellationToken))
        {
            text.Write(chunk.Span);
            if (text.Length >= LogBytesMax) break;
        }

        text.Position = 0;
        return text;
    }
}
