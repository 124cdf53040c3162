using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Serves <see cref="ServiceTraffic.Path"/>, because a tenant may not read the proxies' Leases.</summary>
internal sealed class TrafficEndpoint(ApiPipeline pipeline)
{
    public static AccessRequest AccessOf(HttpRequest request) =>
        AccessRequest.For("get", Service.Resource, request.Text("namespace"), request.Text("service"), null);

    public async Task ServeAsync(HttpContext http)
    {
        var request = http.Request;
        if (request.Method != HttpMethods.Get) throw ApiErrors.MethodNotAllowed();
        var service = await pipeline.GetAsync(
            new(Service.Resource, Required(request, "namespace"), Required(request, "service")),
            Freshness.Consistent, http.RequestAborted);
        var leases = pipeline.Context.Values.All<Lease>(pipeline.Context.Store.Latest, BuiltInIngress.Namespace)
            .Select(one => one.Object);
        var traffic = ServiceTraffic.Of(
            service.ToDocument().Text("metadata", "uid"), leases, pipeline.Context.Time.GetUtcNow());
        http.Response.ContentType = "application/json";
        await http.Response.Body.WriteAsync(JsonBytes.Of(traffic?.ToJson() ?? new JsonObject()), http.RequestAborted);
    }

    private static string Required(HttpRequest request, string name) => request.Text(name) is { Length: > 0 } text
        ? text : throw ApiErrors.BadRequest($"{name}: is required, as in ?namespace=default&service=shop");
}
