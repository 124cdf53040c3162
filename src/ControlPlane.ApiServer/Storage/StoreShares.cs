using ControlPlane.Api.Quantities;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Storage;

/// <summary>How full the store may be for a write to be accepted.</summary>
internal enum SpacePriority
{
    /// <summary>Up to the namespace's share, or the quota.</summary>
    Normal,

    /// <summary>Somewhat beyond, so that existing work keeps running and can be scaled down.</summary>
    Reserve,

    /// <summary>At any fullness. The write's growth must be bounded by something else.</summary>
    Remedy,
}

/// <summary>The space that a write needs.</summary>
/// <param name="Namespace">The namespace whose share applies, or null if only the quota does.</param>
internal readonly record struct SpaceClaim(string? Namespace, long GrowthBytes, SpacePriority Priority);

/// <param name="ShareBytes">What the namespace may use while the others keep their size.</param>
/// <param name="LargestKind">Such as <c>configmaps</c> or <c>jobs.batch</c>.</param>
internal sealed record NamespaceShare(
    string Namespace, long UsedBytes, long ShareBytes, string LargestKind, long LargestKindBytes, long EventBytes)
{
    public double UsedRatio => (double)UsedBytes / Math.Max(1, ShareBytes);
}

/// <summary>
/// Divides the store's quota among namespaces (ADR 272). A write is judged before it is proposed, so applying the log
/// does not depend on this class. Thread-safe.
/// </summary>
internal sealed class StoreShares(IReplicatedStore store)
{
    public const string EventKind = "core/events";

    // A namespace may use this many times what stays free: four fifths of what the others leave, or eight ninths.
    private const int NormalFactor = 4, ReserveFactor = 8;

    // Outside the shares, the reserve is a tenth above the quota.
    private const int ReserveDivisor = 10;

    private readonly StoreUsage _usage = new();

    // The growth of the writes that this server has admitted and not yet applied.
    private long _pendingBytes;

    /// <summary>False for an external etcd, whose quota is unknown.</summary>
    public bool IsEnabled { get; } = store is IVersionedStore;

    /// <summary>The bytes that count against the quota, with the minimum for each object.</summary>
    public long UsedBytes
    {
        get
        {
            lock (_usage)
            {
                _usage.Advance(store.Latest);
                return _usage.TotalBytes;
            }
        }
    }

    /// <summary>Returns false for the cluster's own namespaces, to which only the quota applies.</summary>
    public static bool HasShare(string @namespace) => @namespace is not ("kube-system" or "kube-node-lease");

    /// <summary>Reserves a write's growth. Unless it is rejected, <see cref="Release"/> must follow.</summary>
    /// <param name="ignoresQuota">Whether the store must accept the write beyond its quota.</param>
    /// <returns>The 507, or null if the write may be proposed.</returns>
    public ApiException? Reserve(in SpaceClaim claim, out bool ignoresQuota)
    {
        ignoresQuota = IsEnabled && claim.Priority == SpacePriority.Remedy;
        var growthBytes = Math.Max(0, claim.GrowthBytes);
        var earlierBytes = Interlocked.Add(ref _pendingBytes, growthBytes) - growthBytes;
        if (!IsEnabled || ignoresQuota) return null;

        // The other servers may have as much in flight.
        var addedBytes = growthBytes + (earlierBytes == 0 ? 0 : earlierBytes * store.Members.Count);
        var view = store.Latest;
        if (StoreUsage.TotalBytesMax(view) + addedBytes <= view.QuotaBytes / 2) return null;
        ignoresQuota = growthBytes == 0 || claim.Priority == SpacePriority.Reserve;
        if (growthBytes == 0) return null;
        lock (_usage)
        {
            _usage.Advance(view);
            var rejection = Judge(claim, addedBytes, view.QuotaBytes);
            if (rejection is not null) Release(claim);
            return rejection;
        }
    }

    public void Release(in SpaceClaim claim) => Interlocked.Add(ref _pendingBytes, -Math.Max(0, claim.GrowthBytes));

    /// <summary>Returns the namespaces that use over two thirds of their share, the fullest first.</summary>
    public List<NamespaceShare> FindLarge()
    {
        var view = store.Latest;
        if (!IsEnabled || StoreUsage.TotalBytesMax(view) <= view.QuotaBytes / 2) return [];
        lock (_usage)
        {
            _usage.Advance(view);
            return
            [
                .. from name in _usage.Namespaces.Keys
                   where HasShare(name)
                   let share = ShareOf(name, view.QuotaBytes)
                   // In a full store, every namespace is at its share, and most of them are not the cause.
                   where 3 * share.UsedBytes > 2 * share.ShareBytes && share.UsedBytes >= view.QuotaBytes / 50
                   orderby share.UsedRatio descending
                   select share,
            ];
        }
    }

    private ApiException? Judge(in SpaceClaim claim, long addedBytes, long quotaBytes)
    {
        var isReserve = claim.Priority == SpacePriority.Reserve;
        var freeBytes = quotaBytes - _usage.TotalBytes - addedBytes;
        if (claim.Namespace is not { } name)
        {
            return freeBytes >= (isReserve ? -quotaBytes / ReserveDivisor : 0) ? null : Full(quotaBytes);
        }

        var usage = _usage.Namespaces.GetValueOrDefault(name);
        if ((usage?.Bytes ?? 0) + addedBytes <= (isReserve ? ReserveFactor : NormalFactor) * freeBytes) return null;
        if (usage is null || _usage.TotalBytes + claim.GrowthBytes > quotaBytes) return Full(quotaBytes);
        var share = ShareOf(name, quotaBytes);
        return ApiErrors.InsufficientStorage($"the write was not carried out: namespace \"{name}\" uses "
            + $"{ByteSize.Format(share.UsedBytes)} of the store, most of it for {share.LargestKind}, and its share of "
            + $"the quota is {ByteSize.Format(share.ShareBytes)}; delete objects that are not needed, or ask an "
            + "administrator to raise the quota");
    }

    private ApiException Full(long quotaBytes) => ApiErrors.InsufficientStorage(
        $"the write was not carried out, the store is full: it holds {ByteSize.Format(_usage.TotalBytes)}, and its "
        + $"quota is {ByteSize.Format(quotaBytes)}; delete what is not needed, or raise the quota");

    private NamespaceShare ShareOf(string name, long quotaBytes)
    {
        var usage = _usage.Namespaces[name];
        var leftBytes = Math.Max(0, quotaBytes - (_usage.TotalBytes - usage.Bytes));
        var (kind, kindBytes) = usage.Kinds.MaxBy(one => one.Value);
        var parts = kind.Split('/');
        return new(name, usage.Bytes, leftBytes / (NormalFactor + 1) * NormalFactor,
            parts[0] == "core" ? parts[1] : $"{parts[1]}.{parts[0]}", kindBytes,
            usage.Kinds.GetValueOrDefault(EventKind));
    }
}
