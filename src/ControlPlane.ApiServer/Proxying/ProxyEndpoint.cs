using System.Text.RegularExpressions;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Sessions;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Proxying;

/// <summary>The <c>proxy</c> subresource of pods, services and nodes:
/// <c>[scheme:]name[:port]/proxy/path</c>.</summary>
internal sealed partial class ProxyEndpoint(PodDialer dialer, KubeletEndpoints kubelet, CancellationToken stopping)
{
    public async Task ServeAsync(HttpContext http, RequestTarget target)
    {
        var (scheme, name, port) = target.Name!.Split(':') switch
        {
            [{ Length: > 0 } only] => ("http", only, ""),
            [{ Length: > 0 } named, var number] => ("http", named, number),
            ["http" or "", { Length: > 0 } named, var number] => ("http", named, number),
            ["https", { Length: > 0 } named, var number] => ("https", named, number),
            _ => throw ApiErrors.BadRequest(
                $"\"{target.Name}\" is not a proxy target; write NAME, NAME:PORT or https:NAME:PORT"),
        };
        var whole = http.Request.Path.ToUriComponent();
        var prefix = (target.Resource.IsNamespaced ? NamespacedPrefix() : ClusterPrefix()).Match(whole).Value;
        var path = whole[prefix.Length..];
        if (path.Length == 0 && http.Request.Method is "GET" or "HEAD" && http.Request.Headers.Upgrade.Count == 0)
        {
            // Redirect to the trailing slash, so that relative links resolve correctly.
            http.Response.Redirect($"/{prefix.TrimStart('/')}/{http.Request.QueryString}", permanent: true);
            return;
        }

        using var ending = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, stopping);
        if (target.Resource.Plural == "nodes" && port is "" or KubeletEndpoints.Port)
        {
            await kubelet.ServeAsync(http, name, path, ending.Token);
            return;
        }

        await using var connection = await (target.Resource.Plural switch
        {
            "pods" => dialer.DialPodAsync(target.Key with { Name = name }, port, ending.Token),
            "services" => dialer.DialServiceAsync(target.Namespace!, name, port, ending.Token),
            _ => dialer.DialNodeAsync(name, port, ending.Token),
        });
        var address = new Uri($"{scheme}://backend{(path.Length == 0 ? "/" : path)}{http.Request.QueryString}",
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true });
        await HttpForwarder.ForwardAsync(http, connection, address, prefix, ending.Token);
    }

    // /api/v1/namespaces/NAMESPACE/pods/NAME/proxy
    [GeneratedRegex("^(/+[^/]+){7}")]
    private static partial Regex NamespacedPrefix();

    // /api/v1/nodes/NAME/proxy
    [GeneratedRegex("^(/+[^/]+){5}")]
    private static partial Regex ClusterPrefix();
}
