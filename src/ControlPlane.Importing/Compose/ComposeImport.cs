using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Compose;

/// <summary>Converts the services of a Compose file to Deployments, DaemonSets and Jobs.</summary>
internal sealed partial class ComposeImport
{
    public const string ProjectNameVariable = "COMPOSE_PROJECT_NAME";

    // A dependency that has only started may not listen or resolve yet. With backoff, these retries span ten minutes.
    private const int DependentRetries = 6;

    private readonly SortedSet<string> _unset = new(StringComparer.Ordinal);
    private readonly List<string> _inactive = [];
    private readonly ComposeIncludes _includes;
    private readonly ComposeVariables _variables;
    private readonly List<SourceField> _services;
    private readonly string? _projectName;

    /// <param name="environment">Looks up a variable. It takes precedence over the <c>.env</c> beside the file.</param>
    public ComposeImport(
        JsonObject document, string file, ICollection<string> warnings, Func<string, string?> environment)
    {
        _includes = new(warnings);
        _includes.Resolve(document, file);
        var defaults = new Dictionary<string, string>();
        foreach (var path in _includes.EnvFiles.Append(SourceFiles.Beside(file, ".env")))
        {
            var values = new ComposeVariables(environment, _unset).ReadFile(new(null, file, warnings), path);
            foreach (var (name, value) in values ?? []) defaults[name] = value;
        }

        _variables = new(name => environment(name) ?? defaults.GetValueOrDefault(name)
            ?? (name == ProjectNameVariable ? _projectName : null), _unset);
        Project = new(document, file, warnings) { Interpolate = _variables.Substitute, Losses = [] };
        var project = (Project["name"].IsObject ? null : Project["name"].Text)
            ?? LocalPath.NameOf(LocalPath.DirectoryOf(LocalPath.Absolute(file)));
        _projectName = string.Concat(project.ToLowerInvariant()
            .Where(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_')).TrimStart('-', '_');
        _services = ComposeMerge.ServicesOf(document) != document ? Project["services"].Members
            : Project.Members.FindAll(member => member.IsObject && !member.Name.StartsWith("x-"));
    }

    public SourceField Project { get; }

    public static bool Matches(JsonObject document) => document["services"] is JsonObject
        || (document["include"] is JsonArray files && files.Any(file => $"{file}".Contains(".y")))
        || document.All(member => member.Value is JsonObject || member.Key == "version")
        && document.Any(member => (member.Value.At("image") ?? member.Value.At("build")) is not null);

    /// <param name="volumeByClaim">See <see cref="ComposeMounts"/>.</param>
    public IEnumerable<JsonObject> Convert(Dictionary<string, string> volumeByClaim)
    {
        Project["networks"].LeaveOut("the project has one network, in which all of its services reach each other");
        // They only hold YAML anchors, whose content is converted where it is used.
        foreach (var extension in Project.Members.Where(member => member.Name.StartsWith("x-"))) extension.MarkRead();
        var aliases = _services.SelectMany(service => service["links"].Items).ToLookup(
            link => link.Required.Split(':')[0], link => link.Required.Split(':')[^1]);
        var order = new ComposeStartOrder(_services);
        var owners = new Dictionary<string, SourceField>();
        if (_services.Find(service => !owners.TryAdd(NameFor(service.Name), service)) is { } twin)
        {
            var name = NameFor(twin.Name);
            throw twin.Error($"becomes {name}, as the service {owners[name].Name} does; rename one");
        }

        var directories = new ComposeDirectories(Project.File, _services, _variables, _includes.Homes);

        // First, so that no pod starts unprotected.
        if (_services.Count > 0) yield return ComposePolicies.ForProject(Project, _services);
        foreach (var service in order.Sorted())
        {
            var main = ComposeContainer.Add(new(NameFor(service.Name), service), service, _variables);
            var isSingle = !"global".Equals(service["deploy"]["mode"].Text, StringComparison.OrdinalIgnoreCase)
                && ReplicasOf(service) <= 1;
            var mounts = new ComposeMounts(main, Project, _variables, directories, volumeByClaim, isSingle);
            var manifests = mounts.Read(service);
            foreach (var manifest in ComposeNetwork.Read(main, service, aliases[service.Name]))
            {
                var name = manifest.Text("metadata", "name");
                if (manifest.Text("kind") != "Service") manifests.Add(manifest);
                else if (owners.TryAdd(name, service) || owners[name] == service) manifests.Add(manifest);
                else service.ReportLoss($"the host name {name}, which the service {owners[name].Name} has too");
            }

            ReadPlacement(main.Pod, service["deploy"]["placement"]);
            order.Read(service, main.Pod);
            var isActive = IsActive(service);
            var workload = ToWorkload(main.Pod, service, order, isActive);
            order.Record(service, workload, isActive && ReplicasOf(service) > 0);
            foreach (var (key, value, field) in service["labels"].Pairs().Concat(service["deploy"]["labels"].Pairs()))
            {
                workload.Annotate(key, value ?? "", field);
            }

            foreach (var manifest in manifests.Append(workload)) yield return manifest;
        }

        if (_inactive.Count > 0)
        {
            Project.Warn($"{string.Join(", ", _inactive)}: not active, so no pods run. To run them, import with one "
                + "of these profiles in COMPOSE_PROFILES");
        }

        if (_unset.Count == 0) yield break;
        Project.Warn("these variables are not set, and are empty or left out; export them, or set them in .env: "
            + string.Join(' ', _unset));
    }

    private static long ReplicasOf(SourceField service) => service["deploy"]["mode"].Text == "global" ? 1
        : service["deploy"]["replicas"].Or(service["scale"]).Integer ?? 1;

    private static JsonObject ToWorkload(ImportedPod pod, SourceField service, ComposeStartOrder order, bool isActive)
    {
        var deploy = service["deploy"];
        var replicas = ReplicasOf(service);
        var restart = deploy["restart_policy"]["condition"].Or(service["restart"]);
        var policy = restart.Text?.Split(':', 2);
        var mode = deploy["mode"].OneOf("replicated", "global", "replicated-job");
        var isDaemon = mode == "global" && isActive;
        var isJob = !isDaemon && (mode == "replicated-job" || order.MustComplete(service)
            || (policy is ["no" or "none"] && !order.HasDependents(service) && !service["ports"].Exists));
        // With these policies, the previous import may have made a Job of it.
        if (isJob || policy is ["no" or "none" or "on-failure", ..]) pod.ReplaceEarlierJobs();
        if (isJob)
        {
            if (policy is not (["no" or "none"] or ["on-failure", ..])) restart.LeaveOut("a Job runs only once");
            var retries = policy switch
            {
                ["on-failure", var limit] =>
                    int.TryParse(limit, out var count) ? count : throw restart.Invalid("must be like on-failure:3"),
                ["on-failure", ..] => deploy["restart_policy"]["max_attempts"].Integer ?? int.MaxValue,
                _ => order.CanStartEarly(service) ? DependentRetries : 0,
            };
            return NewJob(pod.Name, Map(("completions", replicas), ("parallelism", replicas),
                ("backoffLimit", retries), ("suspend", isActive ? null : true), ("template", pod.ToTemplate("Never"))));
        }

        if (policy is not ["always" or "unless-stopped" or "any"])
        {
            restart.LeaveOut("it is restarted after every exit, also with 0; to run it once, set deploy.mode: "
                + "replicated-job");
        }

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
        var profiles = service["profiles"].Texts;
        var active = _variables["COMPOSE_PROFILES"]?.Split(',') ?? [];
        if (profiles.Count == 0 || active.Intersect([.. profiles, "*"]).Any()) return true;
        _inactive.Add($"services.{service.Name}.profiles");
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
