using System.Net;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Controllers.Ingresses;

/// <summary>Computes the addresses and problems of Ingresses in one sweep.</summary>
internal sealed class IngressStatuses
{
    // Bounds the annotation, and the events of one Ingress.
    private const int ProblemsMax = 5;

    private readonly World _world;
    private readonly HashSet<(string?, string)> _served;
    private readonly Dictionary<string, IngressView> _owners;
    private readonly List<LoadBalancerIngress> _addresses = [];
    private readonly List<(string Reason, string Message)> _proxyProblems = [];

    public IngressStatuses(World world, List<IngressView> served)
    {
        _world = world;
        _served = [.. served.Select(ingress => (ingress.Metadata.Namespace, ingress.Metadata.Name))];
        _owners = BuiltInIngress.OwnersOfHosts(served);
        if (world.Get<DaemonSet>(BuiltInIngress.Namespace, BuiltInIngress.Name) is not { } proxies) return;
        if (proxies.Status is { ObservedGeneration: > 0, DesiredNumberScheduled: 0 })
        {
            _proxyProblems.Add(("NoIngressNodes", "no node runs the ingress proxy; choose one without --runtime oci "
                + $"and run: kubectl label node NAME {BuiltInIngress.NodeLabel}=true"));
        }

        foreach (var pod in world.OwnedBy<Pod>(proxies).Where(pod => pod.IsReady && pod.IsAlive)) AddProxy(pod);
    }

    public void Sync(Plan plan, IngressView ingress)
    {
        var reported = ingress.Metadata.Annotations?.GetValueOrDefault(ExposedStatus.Annotation);
        if (!_served.Contains((ingress.Metadata.Namespace, ingress.Metadata.Name)))
        {
            if (reported is not null) Write([], null);
            return;
        }

        var problems = _proxyProblems.Concat(ProblemsOf(ingress)).Distinct().Take(ProblemsMax).ToList();
        var summary = problems.Count > 0 ? string.Join('\n', problems.Select(problem => problem.Message))
            : _addresses.Count > 0 ? ExposedStatus.Served
            : $"waiting for the proxy; see: kubectl -n {BuiltInIngress.Namespace} describe pod {BuiltInIngress.Name}";
        Write(ingress.Hosts.Any(host => MayServe(ingress, host)) ? _addresses : [], summary);
        foreach (var (reason, message) in problems.Where(problem => reported?.Contains(problem.Message) != true))
        {
            plan.Event(ingress, "Warning", reason, message);
        }

        void Write(List<LoadBalancerIngress> addresses, string? annotation) => plan.SetStatus(
            ingress, ingress with { Status = ExposedStatus.Of(addresses) },
            new Dictionary<string, string?> { [ExposedStatus.Annotation] = annotation });
    }

    private bool MayServe(IngressView ingress, string host) =>
        _owners[host].Metadata.Namespace == ingress.Metadata.Namespace;

    private void AddProxy(Pod pod)
    {
        var lease = _world.Get<Lease>(BuiltInIngress.Namespace, pod.Metadata.Name);
        if (lease?.Spec.HolderIdentity != pod.Metadata.Uid) return;
        string? address = null;
        List<LoadBalancerPort> ports = [];
        foreach (var key in (string[])[BuiltInIngress.HttpAnnotation, BuiltInIngress.HttpsAnnotation])
        {
            var report = (lease.Metadata.Annotations?.GetValueOrDefault(key) ?? "").Split(' ', 2);
            if (!IPEndPoint.TryParse(report[0], out var endpoint)) return;
            ports.Add(new(endpoint.Port, Error: report.Length > 1 ? "controlplane.dev/PortUnavailable" : null));
            if (report is [_, var error])
            {
                _proxyProblems.Add(("PortUnavailable", $"{error}; to choose another, run: "
                    + $"kubectl annotate --overwrite node {pod.Spec.NodeName} {key}=IP:PORT"));
            }
            else address ??= endpoint.Address.ToString();
        }

        if (address is not null) _addresses.Add(new(address, Ports: ports));
    }

    private IEnumerable<(string Reason, string Message)> ProblemsOf(IngressView ingress)
    {
        var @namespace = ingress.Metadata.Namespace;
        foreach (var host in ingress.Hosts.Where(host => !MayServe(ingress, host)))
        {
            var owner = _owners[host].Metadata;
            yield return ("HostConflict", $"host {(host == "" ? "*" : host)} belongs to the older Ingress "
                + $"{owner.Namespace}/{owner.Name}; use another host, or remove it there");
        }

        foreach (var host in ingress.Hosts.Where(host => MayServe(ingress, host)))
        {
            var owner = _owners[host];
            if (owner.Metadata.Name == ingress.Metadata.Name) continue;
            foreach (var (path, _) in PathsOf(ingress, host).Intersect(PathsOf(owner, host)))
            {
                yield return ("HostConflict", $"{host}{path} belongs to the older Ingress {owner.Metadata.Name}; "
                    + "use another host or path, or remove it there");
            }
        }

        foreach (var backend in ingress.Backends)
        {
            if (ProblemOf(@namespace, backend.Service) is { } problem) yield return ("InvalidBackend", problem);
        }

        foreach (var name in ingress.SecretNames)
        {
            if (_world.Get<Secret>(@namespace, name)?.Data?.ContainsKey("tls.crt") == true) continue;
            yield return ("MissingCertificate", $"Secret {name} is missing or has no tls.crt; create it with: "
                + $"kubectl create secret tls {name} --cert FILE --key FILE");
        }
    }

    private static IEnumerable<(string? Path, bool IsExact)> PathsOf(IngressView ingress, string host) =>
        (ingress.Spec.Rules ?? []).Where(rule => (rule.Host ?? "") == host).SelectMany(rule => rule.Http?.Paths ?? [])
            .Select(path => (path.Path, path.PathType == "Exact"));

    private string? ProblemOf(string? @namespace, IngressServiceBackend? backend)
    {
        if (backend is null) return "resource backends are not supported; use a Service";
        var name = backend.Name;
        if (_world.Get<Service>(@namespace, name) is not { } service) return $"Service {name} is missing; create it";
        if (service.Spec.Type == "ExternalName") return $"Service {name} is an ExternalName; use one with endpoints";
        return backend.PortOf(service) switch
        {
            null => $"Service {name} has no TCP port {backend.Port?.Name}{backend.Port?.Number}; use one of its ports",
            { AppProtocol: "https" or "kubernetes.io/wss" } => $"Service {name} expects TLS; use a plain HTTP port",
            _ => null,
        };
    }
}
