using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Server.Migrations.Apps;

/// <summary>
/// Finishes or reverts the release of a client before 0.8 that has stopped renewing its lock. It is the first step of
/// <see cref="AppAdoption"/>, and runs without it while such clients are still admitted.
/// </summary>
internal sealed class ReleaseController : KeyedController<(string? Namespace, string Name)>
{
    // Since the lock was last seen to change. Clocks are never compared.
    private static readonly TimeSpan AbandonedAfter = TimeSpan.FromSeconds(30);

    private readonly Informer _leases;

    // Accessed only by the one worker.
    private readonly Dictionary<(string?, string), (long Version, long Since)> _seen = [];

    public ReleaseController(ControllerContext context) : base(context, "app-release-controller", workers: 1)
    {
        _leases = context.Informers.For(Lease.Resource);
        _leases.OnChange(change =>
        {
            var lease = change.Latest;
            if (lease.Name.EndsWith(".release", StringComparison.Ordinal)) Queue.Add((lease.Namespace, lease.Name));
        });
    }

    protected override ResourceObject? ObjectOf((string? Namespace, string Name) key) =>
        _leases.Cache.Get(key.Namespace, key.Name);

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        _leases.WhenSynced(cancellationToken);

    protected override async Task<SyncResult> SyncAsync(
        (string? Namespace, string Name) key, CancellationToken cancellationToken)
    {
        var lease = _leases.Cache.Get(key.Namespace, key.Name);
        if (lease?.ToDocument().At("metadata", "labels", AppLabels.Lock) is null)
        {
            _seen.Remove(key);
            return SyncResult.Done();
        }

        if (!_seen.TryGetValue(key, out var seen) || seen.Version != lease.ResourceVersion)
        {
            _seen[key] = seen = (lease.ResourceVersion, Context.Time.GetTimestamp());
        }

        var remaining = AbandonedAfter - Context.Time.GetElapsedTime(seen.Since);
        if (remaining > TimeSpan.Zero) return SyncResult.Done(remaining);
        await ReleaseResolver.RecoverAsync(Context.Client, lease, cancellationToken);
        return SyncResult.Done();
    }
}
