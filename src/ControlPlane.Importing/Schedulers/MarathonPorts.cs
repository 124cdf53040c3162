using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Schedulers;

/// <summary>The ports of a Marathon app or pod, and the Service and Ingress in front of them.</summary>
internal sealed class MarathonPorts(ImportedPod pod, bool isHostNetwork)
{
    private const int FirstServicePort = 80;

    private readonly List<Port> _ports = [];
    private readonly List<JsonObject> _servicePorts = [];

    public int Count => _ports.Count;

    /// <summary>Converts a port mapping, a pod's endpoint, a port definition or a bare number.</summary>
    /// <param name="isRequired">Whether the number in a definition is the host port, or only the service port.</param>
    public void Add(ImportedContainer container, SourceField port, bool isRequired)
    {
        var fields = port.IsObject ? port : null;
        var defined = Positive(fields?["port"] ?? port);
        var host = Positive(fields?["hostPort"]) ?? (isRequired ? defined : null);
        var inner = isHostNetwork ? host : Positive(fields?["containerPort"]) ?? host;
        var id = fields?["name"].Text;
        var protocols = ProtocolsOf(fields?["protocol"]);
        if (id.AsSpan().ContainsAnyExceptInRange(' ', '~') || id.AsSpan().Contains('='))
        {
            throw port["name"].Invalid("cannot be part of a variable's name; use ASCII letters, digits and dashes");
        }

        var name = ImportedPod.PortNameFor(id ?? $"port{Count}");
        if (inner is null && protocols.Count > 1)
        {
            port["protocol"].Warn("left out: UDP, because a dynamic port has only one protocol");
            protocols = ["TCP"];
        }

        var served = VirtualPortOf(fields?["labels"]) ?? Positive(fields?["servicePort"]) ?? defined ?? inner
            ?? FirstServicePort + Count;
        foreach (var protocol in protocols)
        {
            while (_servicePorts.Exists(one => one.Number("port") == served && one.Text("protocol") == protocol))
            {
                port.Warn($"port {served} of the Service is taken, so it gets {++served}");
            }

            _servicePorts.Add(Map(("name", protocol == protocols[0] ? name : $"{name}-udp"), ("port", served),
                ("targetPort", (JsonNode?)inner ?? name), ("protocol", protocol)));
            if (inner is null) continue;
            container.Json.Include("ports", Map(("containerPort", inner), ("hostPort", host), ("protocol", protocol)));
        }

        var value = inner is null ? pod.AddDynamicPort(name, protocols[0]) : $"{host ?? inner}";
        _ports.Add(new(id, name, inner, inner ?? defined, value));
    }

    /// <summary>Sets Marathon's variables for the address and the ports.</summary>
    public void SetVariables(ImportedContainer container, bool isPod)
    {
        var isOnHost = isHostNetwork || container.Json.Items("ports").Any(port => port.Has("hostPort"));
        container.SetVariableFromPod("HOST", isOnHost ? "status.hostIP" : "status.podIP");
        foreach (var (index, port) in _ports.Index())
        {
            if (port.Id is { } id) Set($"{(isPod ? "ENDPOINT" : "PORT")}_{id.ToUpperInvariant()}", port.Value);
            if (isPod) continue;
            if (port.Declared is not null) Set($"PORT_{port.Declared}", port.Value);
            if (index == 0) Set("PORT", port.Value);
            Set($"PORT{index}", port.Value);
        }

        if (!isPod && Count > 0) Set("PORTS", string.Join(',', _ports.Select(port => port.Value)));

        void Set(string name, string value)
        {
            name = name.Replace('-', '_');
            if (value != $"$({name})") container.SetVariable(name, "value", value);
        }
    }

    /// <summary>Returns the port that a check refers to, or null if its container cannot probe it.</summary>
    public JsonNode? TargetOf(SourceField check, ImportedContainer container)
    {
        if (Positive(check["port"]) is { } number) return number;
        var port = check["portName"].Or(check["endpoint"]).Text is { } id ? _ports.Find(one => one.Id == id)
            : _ports.ElementAtOrDefault(int.CreateSaturating(check["portIndex"].Integer ?? 0));
        // Dynamic ports are added to the first container, and a probe finds only its own container's names.
        return (JsonNode?)port?.Number ?? (container.Json.GetElementIndex() == 0 ? port?.Name : null);
    }

    /// <summary>Returns the Service, and Ingresses for marathon-lb's virtual hosts, with their Secrets.</summary>
    public IEnumerable<JsonObject> ToManifests(SourceField labels)
    {
        if (Count == 0) yield break;
        yield return pod.ToService(pod.Name, _servicePorts);
        var sites =
            from one in _ports.Index()
            let rules = RulesOf(labels, one.Index)
            where rules.Count > 0
            select (one.Item.Name, Rules: rules,
                Access: new MarathonAccess(labels, one.Index, $"{pod.Name}-{one.Item.Name}-auth"));

        // Access rules apply to a whole Ingress. The first has the app's name, and so replaces an earlier import's.
        foreach (var (index, alike) in sites.GroupBy(site => site.Access.Annotations.ToJsonString()).Index())
        {
            var (portName, _, access) = alike.First();
            if (access.Secret is { } secret) yield return secret;
            var name = index == 0 ? pod.Name : $"{pod.Name}-{portName}";
            var spec = Map(("rules", ListOf(alike.SelectMany(site => site.Rules))));
            yield return NewManifest("networking.k8s.io/v1", "Ingress", name, spec)
                .Set("metadata.annotations", access.Annotations.Count > 0 ? access.Annotations : null);
        }
    }

    private List<JsonObject> RulesOf(SourceField labels, int index)
    {
        var hosts = labels[$"HAPROXY_{index}_VHOST"];
        var paths = MarathonAccess.WordsOf(labels[$"HAPROXY_{index}_PATH"]).Where(path => path[0] == '/');
        return
        [
            .. from host in MarathonAccess.WordsOf(hosts)
               where IsHostName(host.ToLowerInvariant(), hosts)
               select Map(
                   ("host", host.ToLowerInvariant()), ("http.paths", ListOf(paths.DefaultIfEmpty("/").Select(PathOf)))),
        ];

        JsonObject PathOf(string path) => Map(("path", path), ("pathType", "Prefix"),
            ("backend.service.name", pod.Name), ("backend.service.port.name", _ports[index].Name));
    }

    private static bool IsHostName(string host, SourceField label)
    {
        var isName = ObjectNames.Dns1123SubdomainProblem(host) is null && !IPAddress.TryParse(host, out _);
        if (!isName) label.Warn($"left out of the Ingress: \"{host}\" is not a host name");
        return isName;
    }

    private long? VirtualPortOf(SourceField? labels)
    {
        if (labels?.Members.Find(label => label.Name.StartsWith("VIP")) is not { } vip) return null;
        vip.Warn($"left out: the address; connect to the Service {pod.Name}");
        return ushort.TryParse(vip.Text?.Split(':')[^1], out var port) && port > 0 ? port : null;
    }

    private static long? Positive(SourceField? number) => number?.Integer is > 0 and var value ? value : null;

    private static List<string> ProtocolsOf(SourceField? protocols) => [.. (protocols?.Texts ?? [])
        .SelectMany(list => list.ToUpperInvariant().Split(',', StringSplitOptions.TrimEntries))
        .Select(name => name is "HTTP" or "HTTPS" ? "TCP" : name).DefaultIfEmpty("TCP").Distinct().Order()];

    /// <param name="Number">The port that the process listens on, or null if the scheduler chooses it.</param>
    /// <param name="Value">The value of its variables.</param>
    private sealed record Port(string? Id, string Name, long? Number, long? Declared, string Value);
}
