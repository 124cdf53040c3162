using System.Diagnostics;
using System.Text;
using ControlPlane.Etcd.Services;
using ControlPlane.Etcd.Stores;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Etcd.Hosting;

/// <summary>The plain HTTP endpoints next to gRPC: health probes, version and metrics.</summary>
internal sealed class EtcdHttpEndpoints(ServedStore store)
{
    public async Task ServeAsync(HttpContext http, Func<Task> next)
    {
        switch (http.Request.Path.Value)
        {
            case "/health":
                var isHealthy = await IsServingAsync();
                await RespondAsync(
                    http, isHealthy, "application/json",
                    isHealthy ? "{\"health\":\"true\"}" : "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}");
                break;
            case "/livez":
                await RespondAsync(http, true, "text/plain", "ok\n");
                break;
            case "/readyz":
                var isReady = await IsServingAsync();
                await RespondAsync(
                    http, isReady, "text/plain",
                    isReady ? "ok\n" : "[-]serializable_read ok\n[-]linearizable_read failed: no leader\n");
                break;
            case "/version":
                await RespondAsync(
                    http, true, "application/json",
                    $"{{\"etcdserver\":\"{ServedVersion.Server}\",\"etcdcluster\":\"{ServedVersion.Cluster}\"}}");
                break;
            case "/metrics":
                await RespondAsync(http, true, "text/plain; version=0.0.4", Metrics());
                break;
            default:
                await next();
                break;
        }
    }

    private async Task<bool> IsServingAsync()
    {
        try
        {
            await store.ReadAsync(isSerializable: false);
            return true;
        }
        catch (Grpc.Core.RpcException)
        {
            return false;
        }
    }

    private static async Task RespondAsync(HttpContext http, bool isHealthy, string contentType, string text)
    {
        http.Response.StatusCode = isHealthy ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        http.Response.ContentType = contentType;
        var bytes = Encoding.UTF8.GetBytes(text);
        http.Response.ContentLength = bytes.Length;
        if (!HttpMethods.IsHead(http.Request.Method)) await http.Response.Body.WriteAsync(bytes);
    }

    private string Metrics()
    {
        using var process = Process.GetCurrentProcess();
        var view = store.Store.Latest;
        var leadership = store.Store.Leadership;
        var text = new StringBuilder();
        Add("process_resident_memory_bytes", "gauge", process.WorkingSet64);
        Add("process_cpu_seconds_total", "counter", process.TotalProcessorTime.TotalSeconds);
        Add("etcd_server_has_leader", "gauge", leadership.Leader is null ? 0 : 1);
        Add("etcd_server_is_leader", "gauge", leadership.IsLeader ? 1 : 0);
        Add("etcd_debugging_mvcc_keys_total", "gauge", view.KeyCount);
        Add("etcd_debugging_mvcc_current_revision", "gauge", view.Revision.Value);
        Add("etcd_debugging_mvcc_compact_revision", "gauge", view.CompactionFloor.Value);
        Add("etcd_mvcc_db_total_size_in_bytes", "gauge", store.State?.DiskSizeBytes ?? view.LiveBytes);
        Add("etcd_mvcc_db_total_size_in_use_in_bytes", "gauge", view.LiveBytes);
        Add("etcd_server_quota_backend_bytes", "gauge", view.QuotaBytes);

        return text.ToString();

        void Add(string name, string kind, double value) => text.Append($"# TYPE {name} {kind}\n{name} {value}\n");
    }
}
