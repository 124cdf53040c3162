using System.Text;
using ControlPlane.Etcd.Services;
using ControlPlane.Etcd.Stores;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Etcd.Hosting;

/// <summary>The plain HTTP endpoints next to gRPC: health probes, version and metrics.</summary>
internal sealed class EtcdHttpEndpoints(ServedStore store, RequestDelegate? metrics)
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
            case "/metrics" when metrics is not null:
                await metrics(http);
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
}
