using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Telemetry;

/// <summary>The metrics of the store and of its Raft group, with etcd's names where etcd has one.</summary>
internal static class StoreMetrics
{
    public static void AddStore(this MetricsPage page, IReplicatedStore store)
    {
        foreach (var prefix in (string[])["controlplane_raft", "etcd_server"])
        {
            page.Add($"{prefix}_is_leader", "1 on the leader.", () => store.Leadership.IsLeader ? 1 : 0);
            page.Add($"{prefix}_has_leader", "1 if a leader is known.", () => store.Leadership.Leader is null ? 0 : 1);
        }

        foreach (var name in (string[])["controlplane_store_revision", "etcd_debugging_mvcc_current_revision"])
        {
            page.Add(name, "The newest revision applied on this member.", () => store.Latest.Revision.Value);
        }

        page.Add("controlplane_raft_term", "The current Raft term of this member.", () => store.Leadership.Term);
        page.Add("controlplane_store_history_floor", "History up to this revision is compacted.",
            () => store.Latest.Floor.Value);
        page.Add("etcd_debugging_mvcc_compact_revision", "The revision of the last compaction.",
            () => store.Latest.CompactionFloor.Value);
        page.Add("etcd_debugging_mvcc_keys_total", "The number of keys.", () => store.Latest.KeyCount);
        page.Add("controlplane_raft_member_reachable", "1 if this server hears from the member.", "member",
            () => store.Members.Select(one => (one.Name, one.HasStarted && one.UnreachableSince is null ? 1.0 : 0)));

        // An external etcd reports the rest itself.
        if (store is not IMemberOperations member) return;
        page.Add("etcd_mvcc_db_total_size_in_bytes", "The log and the snapshots.", () => member.State.DiskSizeBytes);
        page.Add("etcd_mvcc_db_total_size_in_use_in_bytes", "The size of the live data.", () => store.Latest.LiveBytes);
        page.Add("etcd_server_quota_backend_bytes", "The limit on live data.", () => store.Latest.QuotaBytes);
        page.Add("controlplane_store_alarms", "Active NOSPACE and CORRUPT alarms.", () => member.State.Alarms.Count);
        page.Add("controlplane_disk_full", "1 while the log cannot be written.", () => store.IsDiskFull() ? 1 : 0);
        page.Add("controlplane_raft_member_lag_entries", "Log entries that a member lacks.", "member", () =>
        {
            if (!store.Leadership.IsLeader) return [];
            var members = store.Members;
            var newest = members.Max(one => one.MatchIndex);
            return members.Where(one => one.MatchIndex is not null)
                .Select(one => (one.Name, (double)(newest - one.MatchIndex)!));
        });
    }

    public static bool IsDiskFull(this IReplicatedStore store) =>
        store.Members.Any(member => member.IsDiskFull && member.Id == store.Leadership.Self);
}
