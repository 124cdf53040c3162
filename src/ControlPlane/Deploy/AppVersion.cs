using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Server.Messages;

namespace ControlPlane.Deploy;

/// <summary>One version of an app, and the objects that run it. Pure.</summary>
/// <param name="Image">Pinned by digest, so that <c>rollout undo</c> returns to the same files.</param>
/// <param name="Processes">Shell commands by process name.</param>
/// <param name="Port">The value of <c>$PORT</c>, or 0 to let the scheduler choose a host port.</param>
internal sealed partial record AppVersion(
    string Name, string Namespace, string Image, IReadOnlyDictionary<string, string> Processes, int Port)
{
    public const string AppLabel = "controlplane.dev/app", ProcessLabel = "controlplane.dev/process";

    /// <summary>The pod annotation that holds <see cref="VersionOf"/>.</summary>
    public const string VersionAnnotation = "controlplane.dev/app-version";

    /// <summary>Followed by a flag's name, the Deployment annotation that stores the flag's last value.</summary>
    public const string FlagAnnotationPrefix = "controlplane.dev/deploy-";

    private const string PortName = "http";

    /// <summary>The flags that the next deploy defaults to, by annotation.</summary>
    public IReadOnlyDictionary<string, string> Flags { get; init; } = new Dictionary<string, string>();

    /// <summary>The host name, or null to keep that of an existing Ingress.</summary>
    public string? Host { get; init; }

    /// <summary>Whether a new Service gets no cluster IP, which a rootless node could not serve.</summary>
    public bool IsHeadless { get; init; }

    public bool HasWeb => Processes.ContainsKey(Procfile.Web);

    public IEnumerable<string> LongRunning => Processes.Keys.Where(process => process != Procfile.Release);

    public string NameOf(string process) => $"{Name}-{process}";

    public string VersionOf(string process) => Convert.ToHexStringLower(
        SHA256.HashData(Encoding.UTF8.GetBytes($"{Image}\n{Port}\n{Processes[process]}")).AsSpan(0, 6));

    /// <summary>Returns the objects of a first deploy.</summary>
    public IEnumerable<JsonObject> NewObjects(TimeSpan timeout)
    {
        if (Processes.ContainsKey(Procfile.Release)) yield return ReleaseJob(timeout);
        foreach (var process in LongRunning) yield return DeploymentOf(process, null);
        if (!HasWeb) yield break;
        yield return ServiceOf(null);
        yield return IngressOf(null);
    }

    public JsonObject ReleaseJob(TimeSpan timeout)
    {
        var template = NewTemplate(Procfile.Release);
        template["spec"]!["restartPolicy"] = "Never";
        SetVersion(template, Procfile.Release);
        return NewObject("batch/v1", "Job", NameOf(Procfile.Release), Procfile.Release, new()
        {
            // A failed migration needs a person, not a retry.
            ["backoffLimit"] = 0,
            ["activeDeadlineSeconds"] = (long)Math.Ceiling(timeout.TotalSeconds),
            ["template"] = template,
        });
    }

    /// <param name="existing">Modified and returned. Only its image, command and port change.</param>
    public JsonObject DeploymentOf(string process, JsonObject? existing)
    {
        var deployment = existing ?? NewObject("apps/v1", "Deployment", NameOf(process), process, new()
        {
            ["selector"] = new JsonObject { ["matchLabels"] = LabelsOf(process) },
            ["strategy"] = JsonNode.Parse("""{"rollingUpdate": {"maxUnavailable": 0, "maxSurge": "100%"}}"""),

            // Without a probe, surviving for a moment is the only sign of health.
            ["minReadySeconds"] = process == Procfile.Web ? 1 : 3,
            ["template"] = NewTemplate(process),
        });
        var annotations = deployment.Metadata().ObjectOrNew("annotations");
        foreach (var (key, value) in Flags) annotations[key] = value;

        // For when the command is interrupted before it can roll back.
        if (existing is null) annotations["controlplane.dev/rollback-on-failure"] = "true";
        SetVersion(deployment.Object("spec", "template")!, process);
        return deployment;
    }

    public JsonObject ServiceOf(JsonObject? existing)
    {
        var port = new JsonObject { ["name"] = PortName, ["port"] = 80, ["targetPort"] = PortName };
        var spec = new JsonObject { ["selector"] = LabelsOf(Procfile.Web), ["ports"] = new JsonArray(port) };
        if (IsHeadless) spec["clusterIP"] = "None";
        return existing ?? NewObject("v1", "Service", Name, Procfile.Web, spec);
    }

    /// <param name="existing">Modified and returned. Only the host of its first rule changes.</param>
    public JsonObject IngressOf(JsonObject? existing)
    {
        var ingress = existing ?? NewObject("networking.k8s.io/v1", "Ingress", Name, Procfile.Web, []);
        var service = new JsonObject { ["name"] = Name, ["port"] = new JsonObject { ["name"] = PortName } };
        var path = new JsonObject { ["path"] = "/", ["pathType"] = "Prefix" };
        path.ObjectOrNew("backend")["service"] = service;
        var rules = ingress.ObjectOrNew("spec")["rules"] ??= new JsonArray(new JsonObject
        {
            // Browsers and curl resolve these names to the local host without DNS.
            ["host"] = Namespace == "default" ? $"{Name}.localhost" : $"{Name}.{Namespace}.localhost",
            ["http"] = new JsonObject { ["paths"] = new JsonArray(path) },
        });
        if (Host is not null) rules[0]!["host"] = Host;
        return ingress;
    }

    private JsonObject NewTemplate(string process)
    {
        var secret = new JsonObject { ["name"] = $"{Name}-env", ["optional"] = true };
        var container = new JsonObject
        {
            ["name"] = process,
            ["envFrom"] = new JsonArray(new JsonObject { ["secretRef"] = secret }),
        };
        if (process == Procfile.Web)
        {
            container["readinessProbe"] = JsonNode.Parse("""{"tcpSocket": {"port": "http"}, "periodSeconds": 1}""");

            // Keep serving until the proxies have seen that the pod is terminating.
            container["lifecycle"] = JsonNode.Parse("""{"preStop": {"sleep": {"seconds": 3}}}""");
        }

        return new()
        {
            ["metadata"] = new JsonObject
            {
                ["labels"] = LabelsOf(process),
                ["annotations"] = new JsonObject { [RuntimeLabels.Runtime] = "images" },
            },

            // As PID 1, a process without a handler would ignore SIGTERM.
            ["spec"] = new JsonObject { ["shareProcessNamespace"] = true, ["containers"] = new JsonArray(container) },
        };
    }

    private void SetVersion(JsonObject template, string process)
    {
        var container = template.Items("spec", "containers").FirstOrDefault(one => one.Text("name") == process)
            ?? throw new CommandException(
                $"deployment/{NameOf(process)} has no container \"{process}\"; restore that name, or delete it");
        var annotations = template.Metadata().ObjectOrNew("annotations");
        annotations[VersionAnnotation] = VersionOf(process);
        container["image"] = Image;

        // With exec, the process receives SIGTERM instead of the shell. Kubernetes expands $(NAME) and $$.
        var command = NeedsShell().IsMatch(Processes[process]) ? Processes[process] : $"exec {Processes[process]}";
        container["command"] = new JsonArray("/bin/sh", "-c", ExpandedDollar().Replace(command, _ => "$$"));
        if (process != Procfile.Web) return;

        if (Port == 0) annotations[DynamicPorts.Annotation] = PortName;
        else annotations.Remove(DynamicPorts.Annotation);
        SetItem(container, "env", "PORT", "value", Port == 0 ? null : JsonValue.Create($"{Port}"));
        SetItem(container, "ports", PortName, "containerPort", Port == 0 ? null : JsonValue.Create(Port));
    }

    // Sets a field of a list's named item, or removes the item if the value is null.
    private static void SetItem(JsonObject container, string list, string name, string field, JsonNode? value)
    {
        var item = container.Items(list).FirstOrDefault(one => one.Text("name") == name);
        if (value is null) (container[list] as JsonArray)?.Remove(item);
        else if (item is not null) item[field] = value;
        else (container[list] ??= new JsonArray()).AsArray().Add(Entry());

        JsonNode Entry() => new JsonObject { ["name"] = name, [field] = value };
    }

    private JsonObject LabelsOf(string process) => new() { [AppLabel] = Name, [ProcessLabel] = process };

    private JsonObject NewObject(string apiVersion, string kind, string name, string process, JsonObject spec) => new()
    {
        ["apiVersion"] = apiVersion,
        ["kind"] = kind,
        ["metadata"] = new JsonObject { ["name"] = name, ["namespace"] = Namespace, ["labels"] = LabelsOf(process) },
        ["spec"] = spec,
    };

    // Lists, pipes, assignments and built-ins. The & of a redirection is none of these.
    [GeneratedRegex(
        @"[;|\n]|(?<![<>])&|^(\(|\w+=|(exec|exit|eval|echo|true|false|test|command|source|cd|[.:!\[])(\s|$))")]
    private static partial Regex NeedsShell();

    [GeneratedRegex(@"\$(?=[$(])")]
    private static partial Regex ExpandedDollar();
}
