using System.Collections.Immutable;
using System.Net;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>The content of a <c>resolv.conf</c>.</summary>
internal sealed record ResolvConf(
    ImmutableArray<string> Servers, ImmutableArray<string> Searches, ImmutableArray<string> Options)
{
    /// <summary>Reads the host's current file.</summary>
    public static ResolvConf OfHost() => Read("/etc/resolv.conf");

    /// <summary>Reads the host's settings for a network namespace that cannot reach the host's loopback.</summary>
    public static ResolvConf OfHostWithoutLoopback()
    {
        // If the host's file lists only a loopback stub (systemd-resolved), this one lists the upstream servers.
        const string resolvedUpstreams = "/run/systemd/resolve/resolv.conf";
        var own = OfHost();
        var isReachable = own.Servers.Any(server => !server.StartsWith("127.", StringComparison.Ordinal));
        return isReachable || !File.Exists(resolvedUpstreams) ? own : Read(resolvedUpstreams);
    }

    public static ResolvConf Parse(string text)
    {
        var lines = text.Split('\n').Select(line =>
            line.Split('#', ';')[0].Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)).ToList();
        ImmutableArray<string> After(string word) =>
            [.. lines.Where(words => words.FirstOrDefault() == word).SelectMany(words => words.Skip(1))];
        return new(After("nameserver"), [.. After("search"), .. After("domain")], After("options"));
    }

    /// <summary>Derives a pod's file from this host file, according to <c>dnsPolicy</c> and <c>dnsConfig</c>.</summary>
    /// <param name="agent">The address of the agent's DNS server, or null if the pod cannot reach one.</param>
    public ResolvConf For(Pod pod, IPAddress? agent)
    {
        var file = ForPolicy(pod, agent);
        if (pod.Spec.DnsConfig is not { } own) return file;
        var options = own.Options.Select(one => one.Value is null ? one.Name : $"{one.Name}:{one.Value}");
        return new([.. file.Servers.Union(own.Nameservers)], [.. file.Searches.Union(own.Searches)],
            [.. options.UnionBy(file.Options, option => option.Split(':')[0])]);
    }

    public override string ToString() => string.Concat(Servers.Select(server => $"nameserver {server}\n"))
        + (Searches.IsEmpty ? "" : $"search {string.Join(' ', Searches)}\n")
        + (Options.IsEmpty ? "" : $"options {string.Join(' ', Options)}\n");

    private static ResolvConf Read(string path) => Parse(File.Exists(path) ? File.ReadAllText(path) : "");

    private ResolvConf ForPolicy(Pod pod, IPAddress? agent)
    {
        const string domain = ClusterNetwork.Domain;
        if (pod.Spec.DnsPolicy == "None") return new([], [], []);
        if (pod.Spec.DnsPolicy == "Default" || agent is null) return this;
        return new([agent.ToString()],
            [$"{pod.Metadata.Namespace}.svc.{domain}", $"svc.{domain}", domain, .. Searches], ["ndots:5"]);
    }
}
