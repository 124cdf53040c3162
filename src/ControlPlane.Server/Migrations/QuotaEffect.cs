using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Server.Migrations;

/// <summary>Predicts a store that has too little space under this release's quota and shares (ADR 271, 272).</summary>
internal static class QuotaEffect
{
    // Above this part of the quota, a namespace that has most of the data is near its share.
    private const double UsedRatioMax = 0.7;

    public static UpgradeEffect Effect { get; } = new(_ => true, Find,
        "the quota follows from the servers' memory, an object counts at least 2 KiB, and a namespace may use four "
        + "fifths of what the others leave, so new objects may be rejected with 507",
        "delete objects, or give the servers more memory or a larger --quota");

    private static IEnumerable<string> Find(CheckedObjects all)
    {
        var pages = all.Servers.Select(server => server.Metrics).OfType<Scrape>().ToList();

        // An external etcd has neither these metrics nor our quota.
        if (pages.Max(page => page["etcd_server_quota_backend_bytes"]) is not { } currentBytes) return [];
        var liveBytes = pages.Max(page => page["etcd_mvcc_db_total_size_in_use_in_bytes"]) ?? 0;
        var keyCount = pages.Max(page => page["etcd_debugging_mvcc_keys_total"]) ?? 0;
        var usedBytes = StoreUsage.TotalBytesMax((long)liveBytes, (long)keyCount);
        var quotaBytes = !pages.Exists(HasQuotaFlag) && SmallestMemoryOf(all) is { } memoryBytes
            ? DefaultQuota.For(memoryBytes, (long)currentBytes, () => usedBytes)
            : (long)currentBytes;
        if (usedBytes <= quotaBytes * UsedRatioMax) return [];
        return [$"the store, with up to {ByteSize.Format(usedBytes)} of {ByteSize.Format(quotaBytes)}"];
    }

    private static bool HasQuotaFlag(Scrape page) =>
        page.Series("controlplane_server_setting").Any(one => one is { Label: "quota", Value: not 0 });

    // A server of 0.7 does not report its memory. On a host from `setup`, its node has the same name.
    private static long? SmallestMemoryOf(CheckedObjects all) => all[Node.Resource]
        .Where(node => all.Servers.Any(server => server.Name == $"server {node.Name}"))
        .Min(node => (long?)ComputeAmounts.In(node.ToDocument().Object("status", "capacity")).MemoryBytes);
}
