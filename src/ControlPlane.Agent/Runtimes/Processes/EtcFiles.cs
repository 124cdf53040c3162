using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Networking.Dns;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>Generates a pod's <c>/etc/hosts</c>, <c>/etc/hostname</c> and <c>/etc/resolv.conf</c>.</summary>
internal static class EtcFiles
{
    private const string Hosts = "/etc/hosts";

    // Identical to the kubelet's, since scripts split it at tabs and look for the header.
    private const string ManagedHosts = "# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n"
        + "::1\tlocalhost ip6-localhost ip6-loopback\nfe00::0\tip6-localnet\nfe00::0\tip6-mcastprefix\n"
        + "fe00::1\tip6-allnodes\nfe00::2\tip6-allrouters\n";

    public static string HostNameOf(Pod pod) => PodHostname.Of(pod);

    /// <summary>Returns a container's volume mounts, plus the generated files that no volume overrides.</summary>
    public static List<BindMount> AddTo(
        IReadOnlyList<BindMount> volumes, Pod pod, string directory, PodNetwork? network, IPAddress? nameServer)
    {
        var files = Write(pod, directory, HostNameOf(pod), network, nameServer);
        return [.. files.ExceptBy(volumes.Select(volume => volume.Target), file => file.Target), .. volumes];
    }

    /// <summary>Writes the files. A pod on the host's network inherits the host's entries.</summary>
    /// <param name="directory">The pod's directory for these files.</param>
    /// <param name="name">The pod's hostname.</param>
    /// <param name="network">Null for the host's network.</param>
    /// <param name="nameServer">See <see cref="HostNetworking.NameServerFor"/>.</param>
    public static ImmutableArray<BindMount> Write(
        Pod pod, string directory, string name, PodNetwork? network, IPAddress? nameServer)
    {
        BindMount WriteFile(string target, string text)
        {
            // Skip identical content, since other containers may be reading the file. Compare lengths first: they may
            // have made it huge.
            var file = new FileInfo(Path.Combine(directory, Path.GetFileName(target)));
            var isSame = file.Exists && file.Length == text.Length && File.ReadAllText(file.FullName) == text;
            if (!isSame) File.WriteAllText(file.FullName, text);
            return new(file.FullName, target, IsReadOnly: false);
        }

        Directory.CreateDirectory(directory);
        var hostConfig = network is null ? ResolvConf.OfHost() : ResolvConf.OfHostWithoutLoopback();
        return
        [
            WriteFile(Hosts, HostsOf(pod, network?.Address)),
            WriteFile("/etc/hostname", $"{name}\n"),
            WriteFile("/etc/resolv.conf", hostConfig.For(pod, nameServer).ToString()),
        ];
    }

    /// <param name="address">Null if the pod uses the host's network.</param>
    internal static string HostsOf(Pod pod, IPAddress? address)
    {
        var names = $"{PodHostname.QualifiedOf(pod)}\t{PodHostname.ShortOf(pod)}".TrimStart('\t');
        var hosts = address is not null ? $"{ManagedHosts}{address}\t{names}\n"
            : "# Kubernetes-managed hosts file (host network).\n"
                + (File.Exists(Hosts) ? $"{File.ReadAllText(Hosts).TrimEnd()}\n" : "")
                + (pod.Spec.HostNetwork == true ? "" : $"127.0.1.1\t{names}\n");
        var aliases = pod.Spec.HostAliases.Select(alias => $"{alias.Ip}\t{string.Join('\t', alias.Hostnames ?? [])}\n");
        return aliases.Any() ? $"{hosts}\n# Entries added by HostAliases.\n{string.Concat(aliases)}" : hosts;
    }
}
