using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Security;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Resources;
using ControlPlane.Cli;
using ControlPlane.Client;
using ControlPlane.Commands;
using ControlPlane.Platform;
using ControlPlane.Replica;
using ControlPlane.Server.Apps;
using ControlPlane.Server.Messages;

namespace ControlPlane.Deploy;

/// <summary>Prints the URL of a deployed app.</summary>
internal static class AppUrl
{
    // A cluster's first Ingress starts the proxy.
    private static readonly TimeSpan ProxyTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ProblemTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Waits for the Ingress to get an address. Without one, prints why, and another way in.</summary>
    public static async Task PrintAsync(Cluster cluster, ResourceKey key, Terminal terminal, CancellationToken stop)
    {
        var (ingress, status) = await ProgressIndicator.ShowAsync(terminal, "waiting for the Ingress", WaitAsync());
        if (UrlOf(ingress) is not var (url, address))
        {
            var reason = status
                ?? "no controller serves it; `controlplane feature enable ingress` starts the built-in one";
            terminal.Error.WriteLine($"warning: ingress/{key.Name} has no address: {PrintableText.Of(reason)}");
            terminal.Out.WriteLine(
                $"To reach the app: kubectl port-forward -n {key.Namespace} service/{key.Name} 8000:80");
            return;
        }

        (url, var problem) = await Poll.UntilAsync(() => ProbeAsync(url, address, stop), now => now.Problem is null,
            ProcessFollower.PollInterval, ProbeTimeout, TimeProvider.System, stop);
        if (problem is null) terminal.Out.WriteLine($"Deployed: {terminal.Colorize(url.AbsoluteUri, Color.Green)}");
        else terminal.Error.WriteLine($"warning: the release runs, but {url} failed from this host: {problem}");
        var isLocal = url.Host.EndsWith(".localhost", StringComparison.Ordinal);
        if (isLocal && ApiAddresses.Address(address) is { } ip && IPAddress.IsLoopback(ip)) return;
        terminal.Out.WriteLine($"{(isLocal ? "Set a --host that resolves" : "The name must resolve")} to {address}. "
            + $"Without DNS: curl --connect-to ::{address}: {url.AbsoluteUri}");

        async Task<(JsonObject, string?)> WaitAsync()
        {
            // Pause first, because the status may still be that of the previous host.
            await Task.Delay(ProcessFollower.PollInterval, stop);
            var started = TimeProvider.System.GetTimestamp();
            bool HasFailed(string? latest) =>
                latest?.StartsWith("waiting") != true && TimeProvider.System.GetElapsedTime(started) > ProblemTimeout;
            return await Poll.UntilAsync(ReadAsync, now => UrlOf(now.Ingress) is not null || HasFailed(now.Status),
                ProcessFollower.PollInterval, ProxyTimeout, TimeProvider.System, stop);
        }

        async Task<(JsonObject Ingress, string? Status)> ReadAsync()
        {
            var current = (await cluster.Client.GetAsync(key, stop)).ToDocument();
            return (current, UrlOf(current) is null ? await StatusOfAsync(cluster, current, stop) : null);
        }
    }

    // Requests the URL at the proxy's address, without DNS. Follows only the proxy's redirect to HTTPS.
    [SuppressMessage("Security", "CA5359", Justification = "Sends no credentials, and the CA may be private.")]
    private static async Task<(Uri Url, string? Problem)> ProbeAsync(Uri url, string address, CancellationToken stop)
    {
        var trust = new SslClientAuthenticationOptions
        {
            CertificateChainPolicy = Trust.SystemRoots(),
            RemoteCertificateValidationCallback = (_, _, _, _) => true,
        };
        using var http = new HttpMessageInvoker(HttpHandlers.Create(trust, ProxyPolicy.Direct));
        using var request = new HttpRequestMessage(HttpMethod.Get, new UriBuilder(url) { Host = address }.Uri);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        limit.CancelAfter(ProbeTimeout);
        request.Headers.Host = url.Authority;
        try
        {
            using var response = await http.SendAsync(request, limit.Token);
            var code = (int)response.StatusCode;
            return code == 308 && url.Scheme == "http"
                && response.Headers.Location is { IsAbsoluteUri: true, Scheme: "https" } next && next.Host == url.Host
                ? await ProbeAsync(next, address, stop)
                : (url, code >= 500 ? $"it responds with {code}" : null);
        }
        catch (Exception failure)
            when (failure is HttpRequestException or OperationCanceledException && !stop.IsCancellationRequested)
        {
            return (url, failure is HttpRequestException ? failure.Message : "it timed out");
        }
    }

    // Servers of earlier releases use an annotation instead of events.
    private static async Task<string?> StatusOfAsync(Cluster cluster, JsonObject ingress, CancellationToken stop)
    {
        if (ingress.TextOrNull("metadata", "annotations", ExposedStatus.Annotation) is { } status) return status;
        try
        {
            var events = await cluster.Client.ListAsync(Event.Resource, new(ingress.Text("metadata", "namespace"),
                FieldSelector: $"involvedObject.uid={ingress.Text("metadata", "uid")}"), stop);
            return events.Items.Count == 0 ? null : events.Items.MaxBy(one => one.ResourceVersion)!.As<Event>().Message;
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return "its events have the reason, but you may not list them";
        }
    }

    public static (Uri Url, string Address)? UrlOf(JsonObject ingress)
    {
        var host = ingress.Items("spec", "rules").FirstOrDefault().TextOrNull("host");
        var hasTls = ingress.Items("spec", "tls").Any(tls => tls.Texts("hosts").Contains(host ?? ""));
        foreach (var entry in ingress.Items("status", "loadBalancer", "ingress"))
        {
            // The built-in controller lists the HTTP port and then the HTTPS port. Others usually list none.
            var port = entry.Items("ports").ElementAtOrDefault(hasTls ? 1 : 0);
            if (port.At("error") is not null) continue;
            var address = entry.TextOrNull("ip") ?? entry.Text("hostname");
            var name = host?.Replace("*", "www") ?? address;
            return (new UriBuilder(hasTls ? "https" : "http", name, (int)(port.Number("port") ?? -1)).Uri, address);
        }

        return null;
    }
}
