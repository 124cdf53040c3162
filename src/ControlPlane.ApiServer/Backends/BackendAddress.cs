using System.Text.Json.Nodes;

namespace ControlPlane.ApiServer.Backends;

/// <summary>A port of a Service.</summary>
internal sealed record ServiceTarget(string Namespace, string Name, int Port);

/// <summary>An HTTPS server that the API server calls: a webhook or an aggregated API.</summary>
/// <param name="Url">The URL without a query. The server's certificate must be valid for its host.</param>
/// <param name="Service">The Service to dial instead of the URL's host, or null.</param>
/// <param name="CaBundle">The trusted certificates as base64 of PEM, or "" for the system's roots.</param>
internal sealed record BackendAddress(string Url, ServiceTarget? Service, string CaBundle, bool SkipsVerification)
{
    /// <summary>The plug-in that the URL addresses, or null.</summary>
    public string? Plugin => Service is null ? PluginBackends.PluginOf(Url) : null;

    /// <summary>Reads a webhook's <c>clientConfig</c> or an APIService's <c>spec</c>.</summary>
    public static BackendAddress Of(JsonObject? config)
    {
        var bundle = config.Text("caBundle");
        var isInsecure = config.Flag("insecureSkipTLSVerify") == true;
        if (config.Object("service") is not { } service) return new(config.Text("url"), null, bundle, isInsecure);
        var target = new ServiceTarget(
            service.Text("namespace"), service.Text("name"), (int)(service.Number("port") ?? 443));
        return new(
            $"https://{target.Name}.{target.Namespace}.svc:{target.Port}{service.Text("path")}", target, bundle,
            isInsecure);
    }
}
