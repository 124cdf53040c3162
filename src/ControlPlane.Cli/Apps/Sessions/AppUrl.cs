using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Runtime;
using static ControlPlane.Apps.Releases.AppAddress;

namespace ControlPlane.Cli.Apps.Sessions;

/// <summary>Prints the URL of a deployed app.</summary>
internal static class AppUrl
{
    // A cluster's first Ingress starts the proxy.
    private static readonly TimeSpan ProxyTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ProblemTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Waits for the Ingress to get an address. Without one, prints why, and another way in.</summary>
    /// <exception cref="UserException">The proxy reports that the URL does not lead to the release.</exception>
    public static async Task PrintAsync(AppSession app, AppRelease release, CancellationToken stop)
    {
        var terminal = app.Terminal;
        var key = app.Store.KeyOf(IngressView.Resource);
        var (ingress, status) = await ProgressIndicator.ShowAsync(
            terminal, "waiting for the Ingress", WaitForAddressAsync(app.Cluster, key, stop));
        var view = ingress.Deserialize(IngressView.TypeInfo)!;
        foreach (var host in HostsWithoutTls(view))
        {
            terminal.Error.WriteLine($"warning: {host} has no certificate, because spec.tls does not list it. Unless "
                + $"ACME issues one, add it: kubectl edit -n {key.Namespace} ingress/{key.Name}");
        }

        if (UrlOf(ingress) is not var (url, address))
        {
            var reason = status?.Message
                ?? "no controller serves it; `controlplane feature enable ingress` starts the built-in one";
            terminal.Error.WriteLine($"warning: ingress/{key.Name} has no address: {reason}");
            terminal.Out.WriteLine(
                $"To reach the app: kubectl port-forward -n {key.Namespace} service/{key.Name} 8000:80");
            return;
        }

        // The proxy learns of the new pods a moment after they are ready, so the first probes may fail.
        var probe = await Poll.UntilAsync(() => ProbeAsync(app, release, url, address, stop),
            now => now?.Problem is null, AppStore.PollInterval, UrlProbe.Timeout, TimeProvider.System, stop);
        if (probe is null) return;
        url = probe.Url;
        var problem = probe.Problem;
        if (probe.Status == 400)
        {
            terminal.Error.WriteLine($"warning: {url} responds with 400. The app probably rejects the host {url.Host}; "
                + "in Django, add it to ALLOWED_HOSTS. Settings for Heroku may do that only if DYNO is set");
        }

        if (probe.IsRefuted)
        {
            throw new UserException($"v{release.Number} runs, but {url} does not serve it: {problem}; "
                + $"see: kubectl describe -n {key.Namespace} ingress/{key.Name} service/{key.Name}");
        }

        if (problem is null) terminal.Out.WriteLine($"Deployed: {terminal.Colorize(url.AbsoluteUri, Color.Green)}");
        else terminal.Error.WriteLine($"warning: v{release.Number} runs, but {url} failed from this host: {problem}");

        if (IngressPolicy.Of(view).MaintenancePage is not null)
        {
            terminal.Out.WriteLine("Visitors get the maintenance page. To end that: controlplane app maintenance off");
        }
        else if (probe.Status >= 500)
        {
            // The release has passed its check, which is off or asks for another path.
            terminal.Error.WriteLine($"warning: {url} responds with {probe.Status}");
        }

        var isLocal = url.Host.EndsWith(".localhost", StringComparison.Ordinal);
        if (isLocal && ApiAddresses.Address(address) is { } ip && IPAddress.IsLoopback(ip)) return;
        terminal.Out.WriteLine($"{(isLocal ? "Set a --host that resolves" : "The name must resolve")} to {address}. "
            + $"Without DNS: curl --connect-to ::{address}: {url.AbsoluteUri}");
    }

    // Returns null, and prints why, if the URL is not meant to serve the release.
    private static async Task<UrlProbe?> ProbeAsync(
        AppSession app, AppRelease release, Uri url, string address, CancellationToken stop)
    {
        var terminal = app.Terminal;
        var version = release.Version.VersionOf(Procfile.Web);
        bool IsCurrent(IReadOnlyDictionary<string, string>? annotations) =>
            annotations?.GetValueOrDefault(AppVersion.VersionAnnotation) == version;
        var key = app.Store.KeyOf(Deployment.Resource, release.Version.NameOf(Procfile.Web));
        var web = (await app.Store.Client.GetAsync(key, stop)).ToDocument()["spec"];
        if (web.Number("replicas") == 0)
        {
            terminal.Out.WriteLine($"web is scaled to 0. To serve {url}, run: controlplane app scale web=1");
            return null;
        }

        var pods = (await app.Store.ListAsync(Pod.Resource, stop))
            .Where(pod => IsCurrent(pod.As<Pod>().Metadata.Annotations)).Select(pod => pod.Uid);
        var result = await UrlProbe.SendAsync(url, address, [.. pods], stop);

        // An app without the check need not speak HTTP/1.1, as with gRPC, and the proxy then responds with 502.
        var isChecked = web.At("template", "metadata", "annotations", StartupRequest.Annotation) is not null;
        if (result.IsBadGateway && !isChecked) return result with { IsRefuted = false };

        // The lock is already released, so the route may rightly lead to the pods of a later release.
        var wanted = web.Text("template", "metadata", "annotations", AppVersion.VersionAnnotation);
        if (!result.IsRefuted || wanted == version) return result;
        terminal.Out.WriteLine($"A later release is already replacing v{release.Number} at {url}");
        return null;
    }

    // Waits long only while the controller reports that it is waiting too. Any other status needs the user.
    private static async Task<(JsonObject Ingress, Event? Status)> WaitForAddressAsync(
        Cluster cluster, ResourceKey key, CancellationToken stop)
    {
        var started = TimeProvider.System.GetTimestamp();
        bool HasFailed(Event? latest) =>
            latest?.Reason != "WaitingForProxy" && TimeProvider.System.GetElapsedTime(started) > ProblemTimeout;
        return await Poll.UntilAsync(ReadAsync, now => UrlOf(now.Ingress) is not null || HasFailed(now.Status),
            AppStore.PollInterval, ProxyTimeout, TimeProvider.System, stop);

        async Task<(JsonObject Ingress, Event? Status)> ReadAsync()
        {
            var current = (await cluster.Client.GetAsync(key, stop)).ToDocument();
            return (current, UrlOf(current) is null ? await StatusOfAsync(cluster, current, stop) : null);
        }
    }

    private static async Task<Event?> StatusOfAsync(Cluster cluster, JsonObject ingress, CancellationToken stop)
    {
        try
        {
            var events = await cluster.Client.ListAsync(Event.Resource, new(ingress.Text("metadata", "namespace"),
                FieldSelector: $"involvedObject.uid={ingress.Text("metadata", "uid")}"), stop);
            return events.Items.MaxBy(one => one.ResourceVersion)?.As<Event>();
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return new() { Message = "its events have the reason, but you may not list them" };
        }
    }
}
