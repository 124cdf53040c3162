using ControlPlane.Api.Kinds.Apps;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>Reads and operates the apps of <c>controlplane deploy</c>, as one user.</summary>
public interface IAppAccess
{
    /// <summary>Returns the app's intact releases, oldest first, given the ConfigMaps of their names.</summary>
    internal IEnumerable<ReleaseRow> ReleasesOf(App app, IEnumerable<ResourceObject> configMaps);

    /// <returns>Null while the Ingress has no address.</returns>
    Uri? UrlOf(ResourceObject ingress);

    /// <summary>Releases an earlier version again, and waits until its processes are ready.</summary>
    /// <exception cref="Api.Errors.ApiException">The rollback failed, and was reverted.</exception>
    Task RollBackAsync(AppKey app, int number, CancellationToken cancellationToken);

    /// <summary>Like <c>app restart</c>. This and the next three report every failure as an ApiException.</summary>
    Task RestartAsync(AppKey app, string process, CancellationToken cancellationToken);

    /// <summary>Like <c>app config set</c>.</summary>
    Task SetVariableAsync(AppKey app, string name, string value, CancellationToken cancellationToken);

    /// <summary>Like <c>app run --detach</c>.</summary>
    Task RunScheduleAsync(AppKey app, string schedule, CancellationToken cancellationToken);

    /// <summary>Like <c>app db backup</c>.</summary>
    Task BackUpAsync(AppKey app, string engine, CancellationToken cancellationToken);

    /// <summary>Returns the app's failed deploys, newest first.</summary>
    internal IEnumerable<FailedDeployRow> FailedDeploysOf(App? app);

    /// <summary>Like <c>app logs</c>. The lines are oldest first.</summary>
    /// <exception cref="Api.Errors.ApiException">403 without <see cref="AppKey.LogPermission"/>.</exception>
    internal IAsyncEnumerable<HistoryLine> ReadLogAsync(
        AppKey app, HistoryQuery query, CancellationToken cancellationToken);
}

internal sealed record FailedDeployRow(
    DateTimeOffset Time, string Description, string User, string Reason, bool IsInterrupted);

/// <param name="Item">The ConfigMap that stores the release.</param>
/// <param name="Commands">By process name.</param>
public sealed record ReleaseRow(
    ResourceObject Item, AppKey App, int Number, string Description, string User, DateTimeOffset Time, string Image,
    IReadOnlyDictionary<string, string> Commands)
{
    /// <summary>The name of the Secret with the release's variables, or null.</summary>
    public string? ConfigSecret { get; init; }
}
