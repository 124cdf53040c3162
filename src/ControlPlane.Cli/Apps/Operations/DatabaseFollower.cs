using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Rules;
using ControlPlane.Apps.Releases;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>Waits until a database's pod has the current template and is ready, and explains a failure.</summary>
internal sealed class DatabaseFollower(AppSession app, DatabaseEngine engine)
{
    // A normal start passes through several states that are not worth a line.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(15);

    /// <summary>Returns the ready pod of a single instance, or the primary of three members, or null.</summary>
    public static async Task<Pod?> FindServingAsync(AppStore store, DatabaseEngine engine, CancellationToken stop)
    {
        var pods = await PodsOfAsync(store, engine, stop);
        if (pods.Exists(pod => DatabaseMembers.MemberOf(pod.Metadata) is not null))
        {
            return DatabaseMembers.PrimaryOf(pods);
        }

        return pods.Find(pod => pod.IsReady && pod.Metadata.Name == $"{DatabaseObjects.NameOf(store.Name, engine)}-0");
    }

    public static Task<List<Pod>> PodsOfAsync(AppStore store, DatabaseEngine engine, CancellationToken stop) =>
        store.Client.ListAsync<Pod>(
            new(store.Namespace, $"{AppLabels.App}={store.Name},{AppLabels.Database}={engine.Name}"), stop);

    public static async Task<bool> IsRestoringAsync(AppStore store, MemberObjects members, CancellationToken stop)
    {
        var config = await store.Client.FindAsync(store.KeyOf(ConfigMap.Resource, members.ConfigName), stop);
        return config?.ToDocument().At("data", DatabaseMembers.RestoreKey) is not null;
    }

    /// <summary>Waits for the end of a failover.</summary>
    public async Task<Pod> WaitForPrimaryAsync(CancellationToken stop)
    {
        var primary = await Poll.UntilAsync(() => FindServingAsync(app.Store, engine, stop), pod => pod is not null,
            AppStore.PollInterval * 2, app.Timeout, TimeProvider.System, stop);
        return primary ?? throw new UserException($"{engine.Name} failed: --timeout {Durations.Exact(app.Timeout)} "
            + "has passed, and it has no primary; see `controlplane app status`");
    }

    /// <param name="replacedUid">A pod that is about to be deleted.</param>
    /// <exception cref="UserException">It failed or timed out. The message ends in the last log lines.</exception>
    public async Task WaitAsync(CancellationToken stop, string? replacedUid = null)
    {
        var store = app.Store;
        var name = DatabaseObjects.NameOf(store.Name, engine);
        Pod? pod = null;
        string? failure = null;
        string? shown = null;
        var started = TimeProvider.System.GetTimestamp();
        var hasEnded = await Poll.UntilAsync(
            HasEndedAsync, AppStore.PollInterval * 2, app.Timeout, TimeProvider.System, stop);
        if (hasEnded && failure is null) return;

        failure ??= $"--timeout {Durations.Exact(app.Timeout)} has passed, and "
            + (ProcessState.WaitingReasonOf(pod, engine.Name)
                ?? $"it has no pod; `controlplane get events -n {store.Namespace}` shows why");
        var log = await app.LogOfAsync(pod, engine.Name, stop);
        if (log.Count > 0) log.Insert(0, $"Last log lines of pod/{name}-0:");
        throw new UserException($"{engine.Name} failed: {failure}", log);

        async Task<bool> HasEndedAsync()
        {
            var set = (await store.Client.GetAsync(store.KeyOf(StatefulSet.Resource, name), stop)).ToDocument();
            failure = DatabaseTemplate.ReplicaProblemOf(set);
            if (failure is not null) return true;

            pod = await store.Client.FindAsync<Pod>(store.Namespace, $"{name}-0", stop);
            var isCurrent = pod is { IsAlive: true } && pod.Metadata.Uid != replacedUid
                && set.Number("status", "observedGeneration") >= set.Number("metadata", "generation")
                && pod.Metadata.Labels?.GetValueOrDefault("controller-revision-hash")
                    == set.Text("status", "updateRevision");
            if (!isCurrent) return false;
            var waiting = ProcessState.WaitingReasonOf(pod, engine.Name);
            if (!pod!.IsBound && waiting != shown && TimeProvider.System.GetElapsedTime(started) > QuietPeriod)
            {
                shown = waiting;
                app.Terminal.Error.WriteLine($"{engine.Name}: waiting, {waiting}");
            }

            // A database that is recovering from a crash runs, but is not ready yet.
            var isRunning = pod.Status.ContainerStatuses.All(container => container.State.Running is not null);
            failure = isRunning ? null : ProcessState.FailureOf(pod, engine.Name);
            return pod.IsReady || failure is not null;
        }
    }
}
