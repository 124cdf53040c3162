using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Schedulers;

/// <summary>Converts a job in the JSON of Aurora's client to a StatefulSet, an indexed Job or a CronJob.</summary>
internal sealed partial class AuroraImport
{
    private readonly SourceField _job;
    private readonly ImportedPod _pod;
    private readonly bool _isService;
    private readonly SortedSet<string> _ports = [];

    public AuroraImport(SourceField job)
    {
        var name = $"{job["role"].Text}-{job["environment"].Text}-{job["name"].Or(job["task"]["name"]).Required}";
        _job = job;
        _pod = new(NameFor(name), job);
        _isService = job["cron_schedule"].Text is null && job["service"].Or(job["daemon"]).Flag == true;
    }

    public List<JsonObject> Convert()
    {
        ReadHealthCheck(ReadProcesses(), _job["health_check_config"]);
        _pod.UseHostNetwork();
        foreach (var constraint in _job["constraints"].Members) ReadConstraint(constraint);
        _job["tier"].LeaveOut("apply it to a namespace whose queue has the tier that you want");
        if (_job["announce"].Exists) AddPort(_job["announce"]["primary_port"].Text ?? "http");

        var instances = _job["instances"].Integer ?? 1;
        var workload = !_isService ? ToJob(instances) : _pod.ToWorkload("StatefulSet", instances)
            .Set("spec.minReadySeconds", _job["update_config"]["watch_secs"].Seconds);
        workload.Annotate("contact", _job["contact"].Text, _job["contact"]);
        foreach (var one in _job["metadata"].Items) workload.Annotate(one["key"].Required, one["value"].Value, one);
        if (!_job["announce"].Exists) return [workload];
        var primary = ImportedPod.PortNameFor(_job["announce"]["primary_port"].Text ?? "http");
        return [workload, _pod.ToService(_pod.Name, _ports.OrderBy(port => port != primary)
            .Select((port, index) => Map(("name", port), ("port", 80 + index), ("targetPort", port))))];
    }

    private JsonObject ToJob(long instances)
    {
        var failures = _job["max_task_failures"] is { Text: not "-1" } limit ? limit.Integer ?? 1 : int.MaxValue;
        if (_job["cron_schedule"].Text is null) _pod.ReplaceEarlierJobs();
        var spec = Map(("completionMode", "Indexed"), ("completions", instances), ("parallelism", instances),
            ("backoffLimitPerIndex", Math.Max(0, failures - 1)), ("template", _pod.ToTemplate("Never")));
        if (_job["cron_schedule"].Text is null) return NewJob(_pod.Name, spec);
        var policy = _job["cron_collision_policy"].Or(_job["cron_policy"])
            .OneOf("KILL_EXISTING", "CANCEL_NEW", "RUN_OVERLAP");
        return NewManifest("batch/v1", "CronJob", _pod.Name, Map(("schedule", TaskFields.CronOf(_job["cron_schedule"])),
            ("concurrencyPolicy", policy is null or "KILL_EXISTING" ? "Replace" : "Forbid"),
            ("jobTemplate.spec", spec)));
    }

    // Processes that others wait for become init containers. Returns the first of the other containers.
    private ImportedContainer ReadProcesses()
    {
        var all = _job["task"]["processes"].Items;
        var constraints = _job["task"]["constraints"];
        foreach (var final in all.Where(process => process["final"].Flag == true))
        {
            final.LeaveOut("a pod has no final processes; use a Workflow step with when: AllEnded");
        }

        var processes = all.Where(one => one["final"].Flag != true).ToLookup(one => one["name"].Required);
        var orders = constraints.Items.ConvertAll(constraint => constraint["order"].Items.ConvertAll(name =>
            all.Exists(one => one["name"].Text == name.Text) ? name.Required : throw name.Invalid("is no process")));
        var edges = orders.Select(order => order.Where(processes.Contains))
            .SelectMany(order => order.Zip(order.Skip(1))).ToLookup(edge => edge.Second, edge => edge.First);
        var layers = StepOrder.Layers(
            [.. processes.Select(same => new WorkflowStep { Name = same.Key, After = [.. edges[same.Key]] })]);
        if (layers.Sum(layer => layer.Count) < processes.Count) throw constraints.Error("form a cycle; remove it");
        if (layers.SkipLast(1).Any(layer => layer.Count > 1))
        {
            constraints.Warn("the processes that others wait for run one at a time, before all others");
        }

        var awaited = edges.SelectMany(names => names).ToHashSet();
        ImportedContainer? main = null;
        foreach (var process in layers.SelectMany(layer => layer).SelectMany(step => processes[step.Name]))
        {
            var name = process["name"].Required;
            var isSidecar = process["ephemeral"].Flag == true;
            var isInit = isSidecar || awaited.Contains(name);
            var container = AddContainer(name, isInit, isMain: !isInit && main is null);
            container.Json["command"] = ShellCommand(process["cmdline"], container);
            if (isSidecar) container.Json["restartPolicy"] = "Always";
            if (processes.Count > 1 || process.Mentions("MESOS_SANDBOX")) container.MountSandbox(isDocker: false);
            if (!isInit) main ??= container;
        }

        return main ?? AddContainer("main", isInit: false, isMain: true);
    }

    private ImportedContainer AddContainer(string name, bool isInit, bool isMain)
    {
        var settings = _job["container"]["docker"].Or(_job["container"]["mesos"]).Or(_job["container"]);
        var image = settings["image"];
        var resources = _job["task"]["resources"];
        if (image.IsObject) image = image["docker"].Or(image);
        var container = _pod.AddContainer(
            name, image.IsObject ? $"{image["name"].Required}:{image["tag"].Required}" : image.Text, isInit);
        if (_job["role"].Text != "root") container.SetUser(_job["role"]);
        container.ReadImageOptions(settings, _job["secrets"]);
        container.ReadVolumes(settings["volumes"], _job["secrets"]);
        // The resources are those of the whole task, so only one container requests them.
        container.Reserve(resources["cpu"].Number, resources["ram"].Number, resources["disk"].Number);
        if (isMain) container.SetGpus(resources["gpu"].Integer);
        else container.Json.Set("resources.requests", Map(("memory", "0")));
        return container;
    }

    // The agent expands $(NAME) in a container's command even between shell quotes, as Thermos does with {{name}}.
    private JsonArray ShellCommand(SourceField line, ImportedContainer container, bool isProbe = false)
    {
        return new("bash", "-c", Template().Replace(Literal(line.Required), match =>
            ReferenceFor(match.Groups["name"].Value) is not { } reference ? match.Value
            : match.Groups["dollar"].Value.Replace("$", "$$") + (isProbe ? $"${{{reference[2..^1]}}}" : reference)));

        string? ReferenceFor(string name)
        {
            if (name.Split('[', ']') is ["thermos.ports", var port, ""]) return AddPort(port);
            var fieldPath = name switch
            {
                "mesos.instance" when _isService => "metadata.labels['apps.kubernetes.io/pod-index']",
                "mesos.instance" => "metadata.annotations['batch.kubernetes.io/job-completion-index']",
                "mesos.hostname" => "spec.nodeName",
                "thermos.task_id" => "metadata.name",
                _ => null,
            };
            var variable = name.ToUpperInvariant().Replace('.', '_');
            if (fieldPath is null) line.Warn($"the template {{{{{name}}}}} is not filled in; replace it");
            else container.SetVariableFromPod(variable, fieldPath);
            return fieldPath is null ? null : $"$({variable})";
        }
    }

    private string AddPort(string name)
    {
        _ports.Add(ImportedPod.PortNameFor(name));
        return _pod.AddDynamicPort(ImportedPod.PortNameFor(name));
    }

    // Every job has this configuration, but Aurora uses its HTTP check only for a task with a port named "health".
    private void ReadHealthCheck(ImportedContainer main, SourceField check)
    {
        var shell = check["health_checker"]["shell"]["shell_command"];
        var http = check["health_checker"]["http"];
        if (!shell.Exists && !_ports.Contains("health")) return;
        var probe = shell.Exists ? Map(("exec.command", ShellCommand(shell, main, isProbe: true)))
            : Map(("httpGet.port", "health"), ("httpGet.path", http.Or(check)["endpoint"].Text ?? "/health"));
        probe.Set("periodSeconds", check["interval_secs"].Seconds ?? 10)
            .Set("timeoutSeconds", check["timeout_secs"].Seconds ?? 1);
        main.SetHealthCheck(
            probe, 1 + (check["max_consecutive_failures"].Integer ?? 0), check["initial_interval_secs"].Seconds ?? 15);
    }

    private void ReadConstraint(SourceField constraint)
    {
        var label = TaskFields.NodeLabelFor(constraint.Name);
        var value = constraint.Required;
        if (label == "dedicated") constraint.LeaveOut("taint those nodes, and add a toleration and a nodeSelector");
        else if (value == "limit:1") _pod.Colocate(label, isTogether: false);
        else if (value.StartsWith("limit:"))
        {
            _pod.Spread(label);
            constraint.Warn("left out: the limit; the instances are spread evenly");
        }
        else _pod.RequireNodeLabel(label, isEqual: value[0] != '!', value.TrimStart('!').Split(','));
    }

    [GeneratedRegex(@"(?<dollar>\$?)\{\{(?<name>[^{}]{1,200})\}\}")]
    private static partial Regex Template();
}
