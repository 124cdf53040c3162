using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Schemas;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Compose;

/// <summary>Converts the ports, host names and DNS settings of a Compose service.</summary>
internal static partial class ComposeNetwork
{
    private const int RangeLengthMax = 100;

    /// <summary>Returns a headless Service for each of its names, and what opens its published ports.</summary>
    /// <param name="aliases">The names that the links of other services give it.</param>
    public static List<JsonObject> Read(ImportedContainer main, SourceField service, IEnumerable<string> aliases)
    {
        var pod = main.Pod;
        var mode = service["network_mode"].Or(service["net"]);
        if (mode.Text == "host") pod.UseHostNetwork();
        else if (mode.Text is not (null or "bridge" or "default")) mode.ReportLoss("each pod has its own network");
        ReadHostname(pod, service["hostname"], isOnHost: mode.Text == "host");
        ReadResolver(pod, service);
        var names = service["networks"].IsObject
            ? service["networks"].Members.SelectMany(network => network["aliases"].Texts) : [];
        names = [service.Name, .. service["container_name"].Texts, .. service["hostname"].Texts, .. names, .. aliases];
        var services = names.GroupBy(name => NameFor(name)).Select(same => ServiceOf(pod, service, same)).ToList();
        if (mode.Text == "host") return services;
        var published = service["ports"].Items.Concat(service["expose"].Items).SelectMany(port => ReadPort(main, port))
            .DistinctBy(port => port.ToJsonString()).ToList();
        // Server-side apply identifies a port by its number and protocol, so omit those that a host port repeats.
        var bound = main.Json.Items("ports").Where(port => port.Has("hostPort")).Select(KeyOf).ToHashSet();
        (main.Json["ports"] as JsonArray)?.RemoveAll(port => port!["hostPort"] is null && bound.Contains(KeyOf(port)));
        if (ComposePolicies.ForPublished(main, published) is { } policy) services.Add(policy);
        if (published.Count == 0) return services;
        var numbers = string.Join(", ", published.Select(port => port["port"]).Select(port => $"{port}").Distinct());
        service["ports"].Warn($"{numbers} will be open on the nodes' inside addresses, and not on 127.0.0.1; they are "
            + $"shown by: kubectl get service {pod.Name}-published");

        // Compose opens only the ports that the file names.
        var balancer = pod.ToService($"{pod.Name}-published", published)
            .Set("spec.type", "LoadBalancer").Set("spec.allocateLoadBalancerNodePorts", false);

        // It also publishes them whatever the health check reports. Only Swarm's rolling update waits for that.
        var ignoresHealth = main.Json.Has("readinessProbe") && !service["deploy"]["update_config"].Exists;
        if (ignoresHealth) balancer.Set("spec.publishNotReadyAddresses", true);
        return [.. services, balancer];

        static string KeyOf(JsonNode port) => $"{port["containerPort"]}/{port["protocol"]}";
    }

    // Without a cluster IP, a name resolves to the pods, so all ports are reachable as they are in Compose.
    private static JsonObject ServiceOf(ImportedPod pod, SourceField service, IGrouping<string, string> spellings)
    {
        var manifest = pod.ToService(spellings.Key, [])
            .Set("spec.clusterIP", "None").Set("spec.publishNotReadyAddresses", true);
        var wanted = spellings.Select(name => name.ToLowerInvariant()).Except([spellings.Key]).ToList();
        var kept = ServiceAliases.Parse(string.Join(',', wanted));
        foreach (var name in wanted.Except(kept))
        {
            service.ReportLoss($"the host name \"{name}\", which becomes {spellings.Key}; change what connects to it");
        }

        if (kept.Count == 0) return manifest;
        manifest.Metadata().ObjectOrNew("annotations")[ServiceAliases.Annotation] = string.Join(',', kept);
        return manifest;
    }

    // Returns the ports for the load balancer.
    private static IEnumerable<JsonObject> ReadPort(ImportedContainer main, SourceField port)
    {
        var text = !port.IsObject ? port.Text ?? "" : $"{port["host_ip"].Text}:{port["published"].Text}:"
            + $"{port["target"].Required}/{port["protocol"].Text ?? "tcp"}";
        var parts = PortSyntax().Match(text.Trim()).Groups;
        var outer = RangeOf(parts["published"]);
        var inner = RangeOf(parts["target"]);
        if (inner.Length is 0 or > RangeLengthMax)
        {
            port.LeaveOut($"\"{text}\" is not [[IP:]PORT:]PORT[/PROTOCOL], with at most {RangeLengthMax} ports");
            yield break;
        }

        var protocol = parts["protocol"].Success ? parts["protocol"].Value.ToUpperInvariant() : "TCP";
        var address = parts["address"].Value.Trim('[', ']');
        if (outer.Length != inner.Length && port.Path.Contains(".ports"))
        {
            port.Warn("left out: a random host port; name one, or use kubectl port-forward");
        }

        foreach (var (index, target) in inner.Index())
        {
            var own = Map(("containerPort", target), ("protocol", protocol));
            if (outer.Length == inner.Length && address is "" or "0.0.0.0" or "::")
            {
                yield return Map(("name", $"{protocol.ToLowerInvariant()}-{outer[index]}"), ("port", outer[index]),
                    ("targetPort", target), ("protocol", protocol));
            }
            // A load balancer would expose a port that is meant for one address on all of them.
            else if (outer.Length == inner.Length) own.Set("hostPort", outer[index]).Set("hostIP", address);
            main.Json.Include("ports", own);
        }
    }

    private static int[] RangeOf(Group ends) =>
        ends.Captures.Select(end => int.Parse(end.ValueSpan)).ToList() is [> 0 and var first, ..] numbers
            ? [.. Enumerable.Range(first, Math.Max(0, numbers[^1] - first + 1))] : [];

    // A mail server, for one, takes its domain from its hostname.
    private static void ReadHostname(ImportedPod pod, SourceField field, bool isOnHost)
    {
        const int KernelLengthMax = 64;
        if (field.Text is not { } given) return;
        pod.Spec.Default("hostname", NameFor(given));
        var name = given.ToLowerInvariant();
        if (!name.Contains('.')) return;
        var isValid = name.Length <= KernelLengthMax && ObjectNames.Dns1123SubdomainProblem(name) is null;
        if (isValid && !isOnHost) pod.Spec.Default("hostnameOverride", name);
        else field.ReportLoss($"{given} as the container's own name; set it in the app's configuration");
    }

    private static void ReadResolver(ImportedPod pod, SourceField service)
    {
        foreach (var server in service["dns"].Texts) pod.Spec.Include("dnsConfig.nameservers", server);
        foreach (var domain in service["dns_search"].Texts) pod.Spec.Include("dnsConfig.searches", domain);
        foreach (var option in service["dns_opt"].Texts.Select(text => text.Split(':', 2)))
        {
            pod.Spec.Include("dnsConfig.options", Map(("name", option[0]), ("value", option.ElementAtOrDefault(1))));
        }

        foreach (var (key, value, field) in service["extra_hosts"].Pairs())
        {
            if ((value is null ? key.Split(':', 2) : [key, value]) is [var host, var text]
                && IPAddress.TryParse(text.Trim(), out var address)
                && ObjectNames.Dns1123SubdomainProblem(host.ToLowerInvariant()) is null)
            {
                // Server-side apply identifies an alias by its address.
                var alias = pod.Spec.Items("hostAliases").FirstOrDefault(one => one.Text("ip") == $"{address}");
                if (alias is null) pod.Spec.Include("hostAliases", alias = Map(("ip", $"{address}")));
                alias.Include("hostnames", host.ToLowerInvariant());
            }
            else field.ReportLoss("the host alias, which needs a DNS name and an IP address");
        }
    }

    [GeneratedRegex("""
        \A(((?<address>.*):)? ((?<published>[0-9]{1,5})(-(?<published>[0-9]{1,5}))?)? :)?
        (?<target>[0-9]{1,5})(-(?<target>[0-9]{1,5}))? (/(?<protocol>\w+))?\z
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex PortSyntax();
}
