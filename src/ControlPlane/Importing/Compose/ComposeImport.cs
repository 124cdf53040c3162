using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Compose;

/// <summary>Converts the services of a Compose file to Deployments, DaemonSets and Jobs.</summary>
internal sealed partial class ComposeImport
{
    // A Job can start before the services that it depends on. With backoff, these retries span ten minutes.
    private const int DependentRetries = 6;

    private readonly ComposeVariables _variables;
    private readonly List<SourceField> _services;

    /// <param name="environment">Looks up a variable. It takes precedence over the <c>.env</c> beside the file.</param>
    public ComposeImport(
        JsonObject document, string file, ICollection<string> warnings, Func<string, string?> environment)
    {
        ComposeMerge.ResolveExtends(document, file, warnings);
        var path = SourceFiles.Beside(file, ".env");
        var defaults = new ComposeVariables(environment).ReadFile(new(null, file, warnings), path);
        _variables = new(name => environment(name) ?? defaults?.GetValueOrDefault(name));
        Project = new(document, file, warnings) { Interpolate = _variables.Substitute };
        _services = ComposeMerge.ServicesOf(document) != document ? Project["services"].Members
            : Project.Members.FindAll(member => member.IsObject && !member.Name.StartsWith("x-"));
    }

    public SourceField Project { get; }

    public static bool Matches(JsonObject document) => document["services"] is JsonObject
        || (document["include"] is JsonArray files && files.Any(file => $"{file}".Contains(".y")))
        || document.All(member => member.Value is JsonObject || member.Key == "version")
        && document.Any(member => (member.Value.At("image") ?? member.Value.At("build")) is not null);

    public List<JsonObject> Convert()
    {
        Project["include"].LeaveOut("import those files too");
        Project["networks"].LeaveOut("all pods share one network; separate them with a NetworkPolicy");
        var aliases = _services.SelectMany(service => service["links"].Items).ToLookup(
            link => link.Required.Split(':')[0], link => link.Required.Split(':')[^1]);
        var conditions = _services.Select(service => service["depends_on"]).SelectMany(all => all.IsObject
            ? all.Members.Select(one => (one.Name, one["condition"].Text))
            : all.Texts.Select(name => (Name: name, Text: (string?)null))).ToLookup(one => one.Name, one => one.Text);
        foreach (var link in _services.SelectMany(service => service["links"].Items))
        {
            if (!_services.Exists(one => one.Name == link.Required.Split(':')[0])) link.LeaveOut("no such service");
        }

        var manifests = new List<JsonObject>();
        var owners = _services.ToLookup(service => NameFor(service.Name))
            .ToDictionary(one => one.Key, Enumerable.First);
        foreach (var service in _services)
        {
            var main = ComposeContainer.Add(new(NameFor(service.Name), service), service, _variables);
            manifests.AddRange(new ComposeMounts(main, Project, _variables).Read(service));
            foreach (var manifest in ComposeNetwork.Read(main, service, aliases[service.Name]))
            {
                var name = manifest.Text("metadata", "name");
                if (owners.TryAdd(name, service) || owners[name] == service) manifests.Add(manifest);
                else service.Warn($"left out: the host name {name}, which the service {owners[name].Name} has too");
            }

            ReadPlacement(main.Pod, service["deploy"]["placement"]);
            service["depends_on"].LeaveOut("all services start at once, and restart until what they need is there");
            manifests.Add(ToWorkload(main.Pod, service, [.. conditions[service.Name]]));
            foreach (var (key, value, field) in service["labels"].Pairs().Concat(service["deploy"]["labels"].Pairs()))
            {
                manifests[^1].Annotate(key, value ?? "", field);
            }
        }

        return manifests;
    }

    /// <param name="conditions">What each dependent service waits for.</param>
    private JsonObject ToWorkload(ImportedPod pod, SourceField service, List<string?> conditions)
    {
        var deploy = service["deploy"];
        var (restart, isActive) = (deploy["restart_policy"]["condition"].Or(service["restart"]), IsActive(service));
        var policy = restart.Text?.Split(':', 2);
        var mode = deploy["mode"].OneOf("replicated", "global", "replicated-job");
        var isDaemon = mode == "global" && isActive;
        var replicas = isDaemon ? null : (long?)(deploy["replicas"].Or(service["scale"]).Integer ?? 1);
        if (!isDaemon && (mode == "replicated-job" || conditions.Contains("service_completed_successfully")
            || (policy is ["no" or "none" or "on-failure", ..] && conditions.Count == 0 && !service["ports"].Exists)))
        {
            if (policy is not (["no" or "none"] or ["on-failure", ..])) restart.LeaveOut("a Job runs only once");
            var retries = policy is not ["on-failure", .. var limit]
                ? service["depends_on"].Exists ? DependentRetries : 0
                : limit is not [var text] ? deploy["restart_policy"]["max_attempts"].Integer ?? int.MaxValue
                : int.TryParse(text, out var count) ? count : throw restart.Invalid("must be like on-failure:3");
            return NewManifest("batch/v1", "Job", pod.Name, Map(("completions", replicas), ("parallelism", replicas),
                ("backoffLimit", retries), ("suspend", isActive ? null : true), ("template", pod.ToTemplate("Never"))));
        }

        if (policy is not ["always" or "unless-stopped" or "any"]) restart.LeaveOut("a server is always restarted");
        if (isDaemon) return pod.ToWorkload("DaemonSet", null);
        // By default, Compose stops a container before it starts the next, which protects its volumes.
        var overlaps = deploy["update_config"]["order"].OneOf("start-first", "stop-first") == "start-first";
        var batch = Math.Max(1, deploy["update_config"]["parallelism"].Integer ?? 1);
        return pod.ToWorkload("Deployment", isActive ? replicas : 0).Set("spec.strategy",
            !deploy["update_config"].Exists ? Map(("type", "Recreate")) : Map(
                ("rollingUpdate.maxSurge", overlaps ? batch : 0),
                ("rollingUpdate.maxUnavailable", overlaps ? 0 : batch)));
    }

    private bool IsActive(SourceField service)
    {
        var (profiles, active) = (service["profiles"].Texts, _variables["COMPOSE_PROFILES"]?.Split(',') ?? []);
        if (profiles.Count == 0 || active.Intersect([.. profiles, "*"]).Any()) return true;
        service["profiles"].Warn($"it gets no pods unless you import it with COMPOSE_PROFILES={profiles[0]}");
        return false;
    }

    private static void ReadPlacement(ImportedPod pod, SourceField placement)
    {
        const string Hostname = "kubernetes.io/hostname";
        foreach (var constraint in placement["constraints"].Items)
        {
            if (Constraint().Match(constraint.Required) is { Success: true, Groups: var parts })
            {
                pod.RequireNodeLabel(parts["label"].Success ? parts["label"].Value : Hostname,
                    isEqual: parts["operator"].Value == "==", parts["value"].Value);
            }
            else constraint.LeaveOut("only node.hostname and node.labels are converted");
        }

        if (placement["max_replicas_per_node"].Integer == 1) pod.Colocate(Hostname, isTogether: false);
        else placement["max_replicas_per_node"].LeaveOut("only a limit of 1 is converted");
    }

    [GeneratedRegex(@"\Anode\.(hostname|labels\.(?<label>[\w./-]+)) *(?<operator>[=!]=) *(?<value>[\w.-]+)\z")]
    private static partial Regex Constraint();
}
