using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Planning;

namespace ControlPlane.Apps.Locking;

/// <summary>
/// The Lease that a client holds while it releases an app, and the records that it leaves on the app's objects (ADR
/// 137). Not thread-safe.
/// </summary>
internal sealed class ReleaseLock(IResourceClient client, ResourceObject lease)
{
    public const string Label = DatabaseObjects.LockLabel;

    /// <summary>A lock that is seen unchanged for this long is abandoned. Clocks are never compared.</summary>
    public static readonly TimeSpan Duration = TimeSpan.FromSeconds(30);

    private ResourceObject _lease = lease;
    private long _keptAt;

    public string Uid => _lease.Uid;

    /// <summary>Renews the lock during a wait, but not at each poll: every renewal is a replicated write.</summary>
    public async Task KeepAsync(CancellationToken stop)
    {
        if (TimeProvider.System.GetElapsedTime(_keptAt) < Duration / 6) return;
        _keptAt = TimeProvider.System.GetTimestamp();
        await RenewAsync(stop);
    }

    /// <summary>Renews the lock until the task has ended, in whatever way. The caller then awaits the task.</summary>
    public async Task KeepDuringAsync(Task task, CancellationToken stop)
    {
        while (!task.IsCompleted)
        {
            await KeepAsync(stop);
            await task.WaitAsync(TimeSpan.FromSeconds(1), stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            stop.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Renews the lock, or takes it over. Fails with 409 or 404 if another holder has done so.</summary>
    public Task RenewAsync(CancellationToken stop) => RenewAsync(_lease.ToDocument(), stop);

    /// <summary>Lets the holder change the objects of the app's databases itself.</summary>
    public Task PauseDatabaseControllerAsync(CancellationToken stop) => DelegateAsync("false", stop);

    public Task ResumeDatabaseControllerAsync(CancellationToken stop) => DelegateAsync("true", stop);

    private Task DelegateAsync(string value, CancellationToken stop)
    {
        var document = _lease.ToDocument();
        document.Annotate(DatabaseAnnotations.Delegated, value);
        return RenewAsync(document, stop);
    }

    private async Task RenewAsync(JsonObject document, CancellationToken stop)
    {
        document.ObjectOrNew("spec")["leaseTransitions"] = (document.Number("spec", "leaseTransitions") ?? 0) + 1;
        _lease = await client.UpdateAsync(_lease.Key, null, JsonBytes.Of(document), WriteQuery.Default, stop);
    }

    public Task UnlockAsync(CancellationToken stop) =>
        client.DeleteAsync(_lease.Key, new(Uid: _lease.Uid, ResourceVersion: _lease.ResourceVersion), stop);

    /// <summary>Adds an undo record to a Deployment, so that it is stored atomically with the change.</summary>
    /// <param name="before">Null if the Deployment is new.</param>
    /// <param name="release">The name of the ConfigMap whose creation commits the change.</param>
    public JsonObject WithUndo(JsonObject changed, JsonNode? before, string release)
    {
        UndoRecord.ForChange(_lease.Uid, release, before, changed).WriteTo(changed);
        return changed;
    }

    /// <summary>Records an action on the object that it changes.</summary>
    public JsonObject WithPending(JsonObject document, string release, PendingAction action)
    {
        new PendingRecord(_lease.Uid, release, action).WriteTo(document);
        return document;
    }

    /// <summary>Takes over an abandoned lock, finishes or reverts its release, and unlocks.</summary>
    public async Task RecoverAsync(CancellationToken stop)
    {
        await RenewAsync(stop);
        await ResolveAsync(stop);
        await UnlockAsync(stop);
    }

    /// <inheritdoc cref="ReleaseResolver.ResolveAsync"/>
    public Task ResolveAsync(CancellationToken stop) => new ReleaseResolver(client, _lease).ResolveAsync(stop);
}
