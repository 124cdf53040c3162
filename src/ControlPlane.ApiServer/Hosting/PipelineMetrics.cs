using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Telemetry;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>The metrics of the store, the streams, the ingress and the audit log.</summary>
internal static class PipelineMetrics
{
    public static void AddPipeline(this MetricsPage page, ApiPipeline pipeline)
    {
        var feeds = pipeline.Feeds;
        page.AddStore(pipeline.Context.Store);
        page.Add("controlplane_watch_revision", "The newest revision dispatched to watchers.", () => feeds.Processed);
        page.Add("controlplane_watchers", "Open watches of every kind.", () => feeds.CursorCount);
        page.Add("controlplane_streams", "Open streams, except those of agents.", () => pipeline.Streams.Count);
        page.Add("controlplane_streams_limit", "The most that the memory allows.", () => pipeline.Streams.CountMax);
        if (pipeline.Context.Shares.IsEnabled) page.AddShares(pipeline.Context.Shares);
        page.AddIngressOnLeader(pipeline);
        if (pipeline.Audit is not { } audit) return;
        page.Add("apiserver_audit_event_total", "Audit events.", () => audit.EventCount, isCounter: true);
        page.Add("apiserver_audit_error_total", "Lost audit events.", () => audit.ErrorCount, isCounter: true);
    }

    // Only on the leader, so that a sum over all servers counts each request once.
    private static void AddIngressOnLeader(this MetricsPage page, ApiPipeline pipeline)
    {
        var context = pipeline.Context;
        page.AddIngress(() => context.Store.Leadership.IsLeader ? All<Lease>(BuiltInIngress.Namespace) : [],
            () => All<Service>(null), context.Time);

        IEnumerable<T> All<T>(string? @namespace) where T : class, IResource<T> =>
            context.Values.All<T>(context.Store.Latest, @namespace).Select(one => one.Object);
    }

    private static void AddShares(this MetricsPage page, StoreShares shares)
    {
        page.Add("controlplane_store_used_bytes", "What counts against the quota.", () => shares.UsedBytes);
        page.Add("controlplane_store_share_used_ratio", "The used part of a namespace's share, above two thirds.",
            "namespace", () => shares.FindLarge().Select(one => (one.Namespace, one.UsedRatio)));
        page.Add("controlplane_store_largest_kind_bytes", "The size of such a namespace's largest kind.", "kind", () =>
            shares.FindLarge().Select(one => ($"{one.Namespace}/{one.LargestKind}", (double)one.LargestKindBytes)));
    }
}
