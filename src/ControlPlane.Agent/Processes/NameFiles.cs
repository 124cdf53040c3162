using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Names;
using ControlPlane.Agent.Networks;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Processes;

/// <summary>The files by which the programs of a pod look up names.</summary>
internal static class NameFiles
{
    private const string Hosts = "/etc/hosts";
    private const int HostNameLengthMax = 63;

    public static string HostNameOf(Pod pod)
    {
        var name = pod.Spec.Hostname is { Length: > 0 } given ? given : pod.Metadata.Name;
        return name.Length > HostNameLengthMax ? name[..HostNameLengthMax].TrimEnd('-', '.') : name;
    }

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
        var names = pod.Spec.Subdomain is { Length: > 0 } service
            ? $"{name}.{service}.{pod.Metadata.Namespace}.svc.{ClusterNetwork.Domain} {name}" : name;
        var hosts = network is null
            ? $"{(File.Exists(Hosts) ? File.ReadAllText(Hosts).TrimEnd() : "")}\n127.0.1.1 {names}\n"
            : $"127.0.0.1 localhost\n::1 localhost ip6-localhost\n{network.Address} {names}\n";
        var aliases = pod.Spec.HostAliases.Select(alias => $"{alias.Ip} {string.Join(' ', alias.Hostnames ?? [])}\n");
        var machine = network is null ? ResolverFile.OfMachine() : ResolverFile.OfMachineWithoutLoopback();
        return
        [
            Made(Hosts, hosts + string.Concat(aliases)),
            Made("/etc/hostname", $"{name}\n"),
            Made("/etc/resolv.conf", machine.For(pod, nameServer).ToString()),
        ];
    }
}
