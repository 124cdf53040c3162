using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Telemetry;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>The metrics of the store, the watches and the audit log.</summary>
internal static class PipelineMetrics
{
    public static void AddPipeline(this MetricsPage page, ApiPipeline pipeline)
    {
        var feeds = pipeline.Feeds;
        page.AddStore(pipeline.Context.Store);
        page.Add("controlplane_watch_revision", "The newest revision dispatched to watchers.", () => feeds.Processed);
        page.Add("controlplane_watchers", "Open watches of every kind.", () => feeds.CursorCount);
        if (pipeline.Audit is not { } audit) return;
        page.Add("apiserver_audit_event_total", "Audit events.", () => audit.EventCount, isCounter: true);
        page.Add("apiserver_audit_error_total", "Lost audit events.", () => audit.ErrorCount, isCounter: true);
    }
}
