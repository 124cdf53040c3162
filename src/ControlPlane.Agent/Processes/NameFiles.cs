using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Environments;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Names;
using ControlPlane.Agent.Networks;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Processes;

/// <summary>The files by which the programs of a pod look up names.</summary>
internal static class NameFiles
{
    private const string Hosts = "/etc/hosts";

    // Byte for byte a kubelet's: scripts cut it at tabs, and look for the heading.
    private const string ManagedHosts = "# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n"
        + "::1\tlocalhost ip6-localhost ip6-loopback\nfe00::0\tip6-localnet\nfe00::0\tip6-mcastprefix\n"
        + "fe00::1\tip6-allnodes\nfe00::2\tip6-allrouters\n";

    public static string HostNameOf(Pod pod) => PodHostname.Of(pod);

    /// <summary>The volumes of a container, and the files in whose place it has none.</summary>
    public static List<BindMount> AddTo(
        IReadOnlyList<BindMount> volumes, Pod pod, string folder, PodNetwork? network, IPAddress? nameServer)
    {
        var files = Make(pod, folder, HostNameOf(pod), network, nameServer);
        return [.. files.ExceptBy(volumes.Select(volume => volume.Target), file => file.Target), .. volumes];
    }

    /// <summary>Writes the files. A pod that shares the machine's network has its names too.</summary>
    /// <param name="folder">The pod's folder for these files.</param>
    /// <param name="name">The pod's host name.</param>
    /// <param name="network">Null: the pod shares the machine's.</param>
    /// <param name="nameServer">See <see cref="MachineNetwork.NameServerFor"/>.</param>
    public static ImmutableArray<BindMount> Make(
        Pod pod, string folder, string name, PodNetwork? network, IPAddress? nameServer)
    {
        BindMount Made(string target, string text)
        {
            // Other containers of the pod may be reading it. They may also have filled it with gigabytes.
            var file = new FileInfo(Path.Combine(folder, Path.GetFileName(target)));
            var isSame = file.Exists && file.Length == text.Length && File.ReadAllText(file.FullName) == text;
            if (!isSame) File.WriteAllText(file.FullName, text);
            return new(file.FullName, target, IsReadOnly: false);
        }

        Directory.CreateDirectory(folder);
        var machine = network is null ? ResolverFile.OfMachine() : ResolverFile.OfMachineWithoutLoopback();
        return
        [
            Made(Hosts, HostsOf(pod, network?.Address)),
            Made("/etc/hostname", $"{name}\n"),
            Made("/etc/resolv.conf", machine.For(pod, nameServer).ToString()),
        ];
    }

    /// <param name="address">Null: the pod shares the host's network.</param>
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
