using System.Collections.Concurrent;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Views;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Releases;
using ControlPlane.Client.Http;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Apps.Rollouts;

/// <summary>Releases the apps of a database after a rotation, if its requester may do so too (ADR 244).</summary>
internal sealed class RotationController : KeyedController<(string Namespace, string Name)>, ILogSource
{
    // A worker waits for a whole rollout.
    private const int WorkerCount = 4;

    // The command that has requested the rotation goes first, because it shows the rollout to its user.
    private static readonly TimeSpan ClientLead = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan RolloutTimeout = TimeSpan.FromMinutes(5), RetryDelay = TimeSpan.FromMinutes(1);

    // Ends the retries, and keeps a Secret that someone replaces later from using the requester's permissions.
    private static readonly TimeSpan GrantLifetime = TimeSpan.FromHours(1);

    private readonly ConcurrentDictionary<(string, string), TimeSpan> _retryAt = [];
    private readonly Informer _servers;

    public RotationController(ControllerContext context)
        : base(context, "database-rotation-controller", WorkerCount)
    {
        _servers = context.Informers.For(DatabaseServer.Resource);
        _servers.OnChange(change => Queue.AddAfter((change.Latest.Namespace!, change.Latest.Name), ClientLead));
    }

    /// <summary>Whether the last request was a recent rotation, by someone who may release apps.</summary>
    public static bool MayRelease(DatabaseServer server, DateTimeOffset now)
    {
        var status = server.Status;
        if (status.LastOperation?.Request is not { Action: DatabaseAction.Rotate } request) return false;
        if (status.Operation?.Request.Action == DatabaseAction.Rotate) return false;
        var grant = server.Metadata.Annotations?.GetValueOrDefault(DatabaseAnnotations.MayRestart)?.Split(' ');
        if (grant is not [var token, .., DatabaseAnnotations.MayRelease] || token != request.Token) return false;
        return now - status.Conditions.Find(DatabaseCondition.RequestSucceeded)?.LastTransitionTime < GrantLifetime;
    }

    // The report of a failure becomes an event, whose readers may have no access to logs.
    Task<Stream> ILogSource.OpenAsync(
        string @namespace, string pod, LogQuery query, CancellationToken cancellationToken) =>
        Task.FromResult(Stream.Null);

    protected override ResourceObject? ObjectOf((string Namespace, string Name) key) =>
        _servers.Cache.Get(key.Namespace, key.Name);

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        _servers.WhenSynced(cancellationToken);

    protected override async Task<SyncResult> SyncAsync(
        (string Namespace, string Name) key, CancellationToken cancellationToken)
    {
        var stored = ObjectOf(key);
        if (stored is null || !MayRelease(stored.As<DatabaseServer>(), Context.Time.GetUtcNow()))
        {
            _retryAt.TryRemove(key, out _);
            return SyncResult.Done();
        }

        var remaining = _retryAt.GetValueOrDefault(key) - Context.Time.GetUptime();
        if (remaining > TimeSpan.Zero) return SyncResult.Done(remaining);
        var hasFailed = false;
        foreach (var app in RotationRelease.AppsOf(key.Name, stored.As<DatabaseServer>().Spec))
        {
            if (!await TryReleaseAsync(stored, app, cancellationToken)) hasFailed = true;
        }

        if (!hasFailed) return SyncResult.Done();
        _retryAt[key] = Context.Time.GetUptime() + RetryDelay;
        return SyncResult.Done(RetryDelay);
    }

    private async Task<bool> TryReleaseAsync(ResourceObject server, string app, CancellationToken stop)
    {
        var store = new AppStore(Context.Client, server.Namespace!, app);
        var context = new ReleaseContext(store, this, Name, TerminalWriter.Null, TerminalWriter.Null, RolloutTimeout);
        try
        {
            if (await RotationRelease.RunAsync(context, server.Name, stop) is not { } release) return true;
            Record("Normal", "OperationSucceeded", $"Rotate has released v{release.Number} of the app {app}");
            return true;
        }
        catch (Exception failure) when (failure is UserException or ApiException)
        {
            var cause = (failure as UserException)?.Summary ?? failure.Message;
            Record("Warning", "OperationFailed", $"Rotate has failed to release the app {app}: {cause}");
            return false;
        }

        void Record(string type, string reason, string message) =>
            Context.Events.Record(Name, new PlanStep.Event(server.Key, server.Uid, null, type, reason, message));
    }
}
