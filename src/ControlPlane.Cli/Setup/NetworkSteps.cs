using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Cli.Doctor;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Setup;

/// <summary>Records in the cluster how this host is reached from outside. Each step can be repeated.</summary>
internal sealed class NetworkSteps(SetupState host, Cluster cluster, Terminal terminal)
{
    /// <summary>Publishes where clients reach this server.</summary>
    /// <param name="name">The value of <c>--public-name</c>, or null.</param>
    public async Task PublishAsync(string? name, CancellationToken stop)
    {
        var isBehindNat = host.PublicAddress is { } outside && !HostChecks.IsOwn(outside);
        var reachable = isBehindNat || host.ListensPublicly ? host.PublicAddress : null;
        await SetAsync(PublicAddresses.Key, host.Address, reachable, stop);
        if (name is not null)
        {
            var value = name == SetupRequest.None ? null : name;
            await SetAsync(PublicAddresses.Key, PublicAddresses.NameEntry, value, stop);
        }

        if (host.PublicAddress is not null && reachable is null)
        {
            terminal.Out.WriteLine($"The API does not listen on {host.PublicAddress}. For clients outside, run: "
                + "controlplane setup --public-api");
        }
    }

    /// <param name="wanted">The value of <c>--pod-encryption</c>, or null.</param>
    /// <exception cref="UserException">This host or an agent cannot encrypt.</exception>
    public async Task SetEncryptionAsync(string? wanted, CancellationToken stop)
    {
        if (wanted == PodEncryption.WireGuard)
        {
            var nodes = await cluster.Client.ListAsync<Node>(new ListQuery(), stop);
            var obstacle = FindOtherVersion(nodes) ?? HostAddresses.FindEncryptionObstacle();
            if (obstacle is not null) throw new UserException($"--pod-encryption {wanted}: {obstacle}");
        }

        if (wanted is null && host is { Join: null, Agent: null } && AddressChoice.IsPublic(host.Address))
        {
            var stored = await cluster.Client.GetSettingsAsync(stop);
            wanted = stored.PodEncryptionMode ?? PodEncryption.WireGuard;
        }

        if (wanted is null) return;
        await SetAsync(ClusterFeature.Key, PodEncryption.Setting, wanted, stop);
        terminal.Out.WriteLine($"Encryption of pod traffic between hosts: {wanted}");
    }

    /// <summary>Returns an error if another node with a pod network may not know this release's settings.</summary>
    public string? FindOtherVersion(List<Node> nodes)
    {
        var other = nodes.Find(node => node.Metadata.Name != host.Name && node.Spec.PodCIDR is not null
            && node.Status.NodeInfo?.KubeletVersion != $"v{Product.Version}");
        return other is null ? null : $"node {other.Metadata.Name} runs another version; upgrade all hosts first";
    }

    /// <summary>Removes the Node's ExternalIP, which an agent without one leaves as it is.</summary>
    public Task RemoveExternalAddressAsync(CancellationToken stop)
    {
        var addresses = new JsonArray(
            new JsonObject { ["type"] = "InternalIP", ["address"] = host.Address },
            new JsonObject { ["type"] = "Hostname", ["address"] = host.Name });
        var patch = new JsonObject { ["status"] = new JsonObject { ["addresses"] = addresses } };
        return cluster.Client.MergePatchAsync(new ResourceKey(Node.Resource, null, host.Name), patch, stop, "status");
    }

    /// <summary>Returns the annotations by which a new ingress node serves IPv6, unless the others do not.</summary>
    public async Task<JsonObject> IngressAnnotationsAsync(CancellationToken stop)
    {
        const string http = "[::]:80", https = "[::]:443";
        var servers = await cluster.Client.ListAsync<Node>(new ListQuery(LabelSelector: Node.ServerLabel), stop);
        var isWanted = host.Join is null || servers.Exists(
            node => node.Metadata.Annotations?.GetValueOrDefault(BuiltInIngress.HttpAnnotation) == http);
        if (!isWanted || !Socket.OSSupportsIPv6) return [];
        return new() { [BuiltInIngress.HttpAnnotation] = http, [BuiltInIngress.HttpsAnnotation] = https };
    }

    /// <summary>Sets or removes one entry of a ConfigMap, which is created if necessary.</summary>
    public async Task SetAsync(ResourceKey key, string entry, string? value, CancellationToken stop)
    {
        var map = await cluster.Client.FindAsync<ConfigMap>(key, stop);
        if (map?.Data?.GetValueOrDefault(entry) == value) return;
        if (map is null)
        {
            // Unlike a creation, this does not fail if another host is faster.
            var empty = $$"""{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "{{key.Name}}"} }""";
            await cluster.Client.PatchAsync(
                key, null, PatchKind.Apply, Encoding.UTF8.GetBytes(empty), new WriteQuery("controlplane-setup"), stop);
        }

        var data = new JsonObject { [entry] = value };
        await cluster.Client.MergePatchAsync(key, new JsonObject { ["data"] = data }, stop);
    }
}
