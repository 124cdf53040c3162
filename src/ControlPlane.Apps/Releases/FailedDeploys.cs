using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Apps.Locking;

namespace ControlPlane.Apps.Releases;

/// <summary>Records the outcome of one deploy in the app's <see cref="DeployJournal"/>, unless it succeeds.</summary>
/// <param name="id">The UID of the release's lock, or a random one.</param>
internal sealed class FailedDeploys(AppStore store, string id, string description, string user)
{
    // The user has pressed Ctrl-C, or waits for the error.
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(3);

    private readonly DeployJournal _journal = new(store.Client, store.Namespace, store.Name);
    private string? _release;

    /// <summary>Returns the app's failed and interrupted deploys, oldest first.</summary>
    public static async Task<List<FailedDeploy>> ListAsync(AppStore store, CancellationToken stop)
    {
        var key = store.KeyOf(ConfigMap.Resource, DeployJournal.NameOf(store.Name));
        return DeployJournal.FailuresIn(await store.Client.FindAsync(key, stop));
    }

    /// <summary>Deletes the journal with the fewest failures among those of the namespace's apps.</summary>
    /// <returns>The deleted ConfigMap, or null if there is none.</returns>
    public static async Task<ResourceObject?> EvictJournalAsync(AppStore store, CancellationToken stop)
    {
        var labeled = await store.Client.ListAsync(ConfigMap.Resource, new(store.Namespace, AppLabels.App), stop);
        var journal = labeled.Items
            .Where(one => one.Name == DeployJournal.NameOf(one.ToDocument().Text("metadata", "labels", AppLabels.App)))
            .MinBy(one => DeployJournal.FailuresIn(one).Count);
        if (journal is not null) await store.DeleteAsync(journal.Key, stop);
        return journal;
    }

    /// <summary>Writes ahead the record that applies if this client is killed.</summary>
    /// <param name="release">The name of the ConfigMap whose creation commits the release.</param>
    public Task BeginAsync(string release, CancellationToken stop)
    {
        _release = release;
        return _journal.WriteAsync(id, RecordOf("its client exited or lost the connection", isInterrupted: true), stop);
    }

    public async Task RecordAsync(Exception failure)
    {
        var isCanceled = failure is OperationCanceledException;
        var record = RecordOf(isCanceled ? "it was canceled" : failure.Message, isCanceled);
        using var timeout = new CancellationTokenSource(WriteTimeout);
        try
        {
            await _journal.WriteAsync(id, record, timeout.Token);
        }
        catch (Exception lost) when (lost is OperationCanceledException or IOException or HttpRequestException)
        {
            // The caller reports the original failure.
        }
    }

    // An interrupted client does not know whether its last write has committed the release.
    private FailedDeploy RecordOf(string reason, bool isInterrupted) =>
        new(TimeProvider.System.GetUtcNow(), description, user, reason, isInterrupted)
        {
            PendingRelease = isInterrupted ? _release : null,
        };
}
