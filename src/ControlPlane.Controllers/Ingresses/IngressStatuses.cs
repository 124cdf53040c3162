using System.Net;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Rules;

namespace ControlPlane.Controllers.Ingresses;

/// <summary>Computes the addresses and problems of Ingresses in one sweep.</summary>
internal sealed class IngressStatuses
{
    // Bounds the events of one Ingress.
    private const int ProblemsMax = 5;

    private readonly World _world;
    private readonly IngressClaims _claims;
    private readonly List<IngressClassView> _classes;
    private readonly IngressMemory _memory;
    private readonly HashSet<(string?, string)> _served;
    private readonly Dictionary<(string?, string Host, string? Path, bool IsExact), string> _pathOwners = [];
    private readonly HashSet<RouteKey> _mainRoutes = [];
    private readonly Dictionary<RouteKey, string> _canaries = [];
    private readonly List<LoadBalancerIngress> _addresses = [], _reportedAddresses = [];
    private readonly List<(string Reason, string Message)> _proxyProblems = [];
    private readonly Dictionary<(string?, string, bool), string?> _passwordProblems = [];

    public IngressStatuses(World world, List<IngressView> served, IngressClaims claims, IngressMemory memory)
    {
        _world = world;
        _claims = claims;
        _classes = [.. world.All<IngressClassView>()];
        _memory = memory;
        _served = [.. served.Select(ingress => (ingress.Metadata.Namespace, ingress.Metadata.Name))];
        foreach (var ingress in claims.Admitted)
        {
            foreach (var path in PathsOf(ingress)) _pathOwners.TryAdd(path, ingress.Metadata.Name);
            var routes = RouteKey.AllOf(ingress).Select(route => route.Key);
            if (!ingress.IsCanary) _mainRoutes.UnionWith(routes);
            else foreach (var route in routes) _canaries.TryAdd(route, ingress.Metadata.Name);
        }

        if (world.Get<DaemonSet>(BuiltInIngress.Namespace, BuiltInIngress.Name) is not { } proxies) return;
        if (proxies.Status is { ObservedGeneration: > 0, DesiredNumberScheduled: 0 })
        {
            _proxyProblems.Add(("NoIngressNodes", "no node runs the ingress proxy; choose one without --runtime oci "
                + $"and run: kubectl label node NAME {BuiltInIngress.NodeLabel}=true"));
        }

        var floating = world.Settings.FloatingAddress;
        LoadBalancerIngress? shared = null;

        // During a restart, a node has two proxies with the same address.
        var isLeaving = proxies.Metadata.IsBeingDeleted || proxies.Metadata.Uid == memory.DeletedProxies;
        foreach (var pod in world.OwnedBy<Pod>(proxies).OrderBy(pod => pod.Spec.NodeName, StringComparer.Ordinal))
        {
            if (AddressOf(pod) is not { } address) continue;
            _reportedAddresses.Add(address);
            var isServing = pod.IsReady && pod.IsAlive && !isLeaving;
            if (isServing && !_addresses.Exists(other => Same(address, other))) _addresses.Add(address);
            if (floating is null || world.Get<Node>(null, pod.Spec.NodeName ?? "") is not { } node) continue;
            _reportedAddresses.Add(address with { Ip = floating });
            if (isServing && FloatingAddress.CanHold(node, floating)) shared ??= address with { Ip = floating };
        }

        if (shared is not null) _addresses = [shared];
    }

    /// <summary>Returns whether the status was written by this controller and not by another.</summary>
    public bool HasOurStatus(IngressView ingress) =>
        ingress.Metadata.Annotations?.ContainsKey(ExposedStatus.Annotation) == true
        || ingress.Status?.LoadBalancer?.Ingress?.Any(one => _reportedAddresses.Exists(own => Same(own, one))) == true;

    public void Sync(Plan plan, IngressView ingress)
    {
        if (!_served.Contains((ingress.Metadata.Namespace, ingress.Metadata.Name)))
        {
            if (HasOurStatus(ingress)) Write([]);
            var missing = BuiltInIngress.FindMissingClass(ingress, _classes, _world.Settings);
            if (missing is not null) Report("Warning", IngressPolicy.NoClassReason, missing);
            Withdraw([]);
            return;
        }

        var policy = _claims.PolicyOf(ingress);

        // Another Ingress can lift a denial, which a reader of this Ingress alone cannot see.
        var isLifted = IngressPolicy.Of(ingress).Denials.Count > 0;
        if (isLifted && policy.Denials.Count == 0)
        {
            Report("Normal", IngressPolicy.EnforcedReason, "all proxies enforce the access rules");
        }

        var problems = ProblemsOf(policy).Concat(_proxyProblems).Concat(ProblemsOf(ingress))
            .Distinct().Take(ProblemsMax).ToList();
        foreach (var (reason, message) in problems) Report("Warning", reason, message);
        Withdraw([.. problems.Select(problem => problem.Message)]);
        if (problems.Count == 0 && _addresses.Count == 0)
        {
            Report("Normal", "WaitingForProxy", "waiting for the proxy; see: "
                + $"kubectl -n {BuiltInIngress.Namespace} describe pod {BuiltInIngress.Name}");
        }

        Write(ingress.Hosts.Any(host => _claims.Serves(ingress, host)) ? _addresses : []);

        void Report(string type, string reason, string message)
        {
            if (!_memory.ShouldReport(ingress.Metadata.Uid, message, _world.Now)) return;
            plan.Event(ingress, type, reason, message);
        }

        void Withdraw(string[] remaining)
        {
            foreach (var warning in _memory.ReplaceWarnings(ingress.Metadata.Uid, remaining))
            {
                plan.Event(ingress, "Normal", Resolutions.Reason, Resolutions.MessageFor(warning));
            }
        }

        void Write(List<LoadBalancerIngress> addresses) => plan.SetStatus(
            ingress, ingress with { Status = ExposedStatus.Of(addresses) },
            new Dictionary<string, string?> { [ExposedStatus.Annotation] = null });
    }

    private static bool Same(LoadBalancerIngress one, LoadBalancerIngress other) =>
        one.Ip == other.Ip && (one.Ports ?? []).SequenceEqual(other.Ports ?? []);

    /// <summary>Returns the address in a proxy's Lease, if any, and collects the problems there.</summary>
    private LoadBalancerIngress? AddressOf(Pod pod)
    {
        var lease = _world.Get<Lease>(BuiltInIngress.Namespace, pod.Metadata.Name);
        if (lease?.Spec.HolderIdentity != pod.Metadata.Uid) return null;
        string? address = null;
        List<LoadBalancerPort> ports = [];
        foreach (var key in (string[])[BuiltInIngress.HttpAnnotation, BuiltInIngress.HttpsAnnotation])
        {
            var report = (lease.Metadata.Annotations?.GetValueOrDefault(key) ?? "").Split(' ', 2);
            if (!IPEndPoint.TryParse(report[0], out var endpoint)) return null;
            ports.Add(new(endpoint.Port, Error: report.Length > 1 ? "controlplane.dev/PortUnavailable" : null));
            if (report is not [_, var error]) address ??= endpoint.Address.ToString();
            else if (pod.IsAlive)
            {
                var cause = LoadBalancerOn(pod.Spec.NodeName, endpoint.Port) is { } service
                    ? $"port {endpoint} is in use by the LoadBalancer Service {service}" : error;
                _proxyProblems.Add(("PortUnavailable", $"{cause}; to choose another, run: "
                    + $"kubectl annotate --overwrite node {pod.Spec.NodeName} {key}=IP:PORT"));
            }
        }

        return address is null ? null : new(address, Ports: ports);
    }

    /// <summary>Returns the <c>namespace/name</c> of the Service for which a node has opened a TCP port.</summary>
    private string? LoadBalancerOn(string? nodeName, int port)
    {
        var annotations = _world.Get<Node>(null, nodeName ?? "")?.Metadata.Annotations;
        return ListAnnotation.Split(annotations?.GetValueOrDefault(ExposedStatus.NodeAnnotation)).FirstOrDefault(key =>
            key.Split('/') is [var @namespace, var name] && _world.Get<Service>(@namespace, name) is { } service
            && service.Spec.Ports.Any(one => one.Port == port && one.Protocol is null or "TCP"));
    }

    private IEnumerable<(string Reason, string Message)> ProblemsOf(IngressPolicy policy)
    {
        foreach (var denial in policy.Denials)
        {
            var message = $"all requests get 403: {denial}; {AnnotationProblem.DenialRemedy}";
            yield return (IngressPolicy.DeniedReason, message);
        }

        if (policy.BasicAuth is { } basic && PasswordProblemOf(policy.Namespace, basic) is { } ofPasswords)
        {
            yield return ("InvalidPasswords", ofPasswords);
        }

        if (policy.ForwardAuth?.Service is { } service && ProblemOf(policy.Namespace, service) is { } problem)
        {
            yield return ("InvalidBackend", $"auth-url: {problem}");
        }
    }

    // The reader may have no access to the Secret, so the message names no user.
    private string? PasswordProblemOf(string? @namespace, BasicAuthRule rule)
    {
        var key = (@namespace, rule.Secret, rule.IsMap);
        if (_passwordProblems.TryGetValue(key, out var problem)) return problem;
        var hashes = PasswordFile.Read(_world.Get<Secret>(@namespace, rule.Secret), rule.IsMap).Values;
        if (hashes.Count == 0)
        {
            problem = $"Secret {rule.Secret} is missing or has no users, so all requests get 503; create it with: "
                + $"kubectl create secret generic {rule.Secret} --from-file={PasswordFile.Key}=FILE";
        }
        else if (!hashes.All(PasswordFile.IsSupported))
        {
            problem = $"Secret {rule.Secret} has a hash that is not supported, whose user cannot log in; "
                + "use `htpasswd -B`, with a cost of at most 12";
        }

        return _passwordProblems[key] = problem;
    }

    private IEnumerable<(string Reason, string Message)> ProblemsOf(IngressView ingress)
    {
        var @namespace = ingress.Metadata.Namespace;
        if (_claims.IsOverBudget(ingress))
        {
            yield return ("OverBudget", "the Ingress is not served: those of a namespace may have "
                + $"{IngressClaims.SizeMax} rules, paths and TLS hosts, and {IngressClaims.SecretsMax} TLS Secrets; "
                + "remove some, or move them to another namespace");
            yield break;
        }

        // The reader may have no access to the other namespace, so the message does not name it.
        foreach (var host in ingress.Hosts.Where(host => !_claims.Serves(ingress, host)))
        {
            var cause = _claims.IsAvailableTo(@namespace, host)
                ? "overlaps with a host of another namespace" : "is in a domain that is assigned to another namespace";
            yield return ("HostConflict", $"host {(host == "" ? "*" : host)} {cause}; "
                + "use another host, or ask an administrator to assign this one");
        }

        foreach (var path in PathsOf(ingress).Where(path => _pathOwners[path] != ingress.Metadata.Name))
        {
            yield return ("HostConflict", $"{path.Host}{path.Path} belongs to the older Ingress {_pathOwners[path]}; "
                + "use another host or path, or remove it there");
        }

        foreach (var (route, _) in ingress.IsCanary ? RouteKey.AllOf(ingress) : [])
        {
            if (CanaryProblemOf(ingress, route) is { } unused) yield return ("UnusedCanary", unused);
        }

        foreach (var backend in ingress.Backends.Distinct())
        {
            if (ProblemOf(@namespace, backend.Service) is { } problem) yield return ("InvalidBackend", problem);
        }

        foreach (var name in ingress.SecretNames)
        {
            if (_world.Get<Secret>(@namespace, name)?.Data?.ContainsKey("tls.crt") == true) continue;
            if (HasStandIns(ingress, name)) continue;
            yield return ("MissingCertificate", $"Secret {name} is missing or has no tls.crt; create it with: "
                + $"kubectl create secret tls {name} --cert FILE --key FILE");
        }
    }

    private string? CanaryProblemOf(IngressView canary, RouteKey route)
    {
        var name = route.Path is null ? "the default backend" : $"{route.Host}/{route.Path.TrimStart('/')}";
        if (!_mainRoutes.Contains(route))
        {
            return $"{name} has no main Ingress in this namespace; give the canary the same host, path and pathType";
        }

        return _canaries[route] == canary.Metadata.Name ? null
            : $"{name} has the older canary {_canaries[route]}; remove one of them";
    }

    private bool HasStandIns(IngressView ingress, string secret)
    {
        if (!AcmeHost.IsForCertManager(ingress) || AcmeSettings.Of(_classes) is null) return false;
        var hosts = ingress.Spec.Tls!.Where(tls => tls.SecretName == secret)
            .SelectMany(tls => tls.Hosts?.Any() == true ? tls.Hosts : ingress.Hosts);
        return hosts.Select(host => _world.Get<Secret>(BuiltInIngress.Namespace, AcmeHost.SecretNameOf(host)))
            .All(standIn => standIn?.Data?.ContainsKey("tls.crt") == true);
    }

    private static IEnumerable<(string?, string Host, string? Path, bool IsExact)> PathsOf(IngressView ingress) =>
        from rule in ingress.Spec.Rules ?? []
        where !ingress.IsCanary
        from path in rule.Http?.Paths ?? []
        select (ingress.Metadata.Namespace, rule.Host ?? "", path.Path, path.PathType == "Exact");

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
