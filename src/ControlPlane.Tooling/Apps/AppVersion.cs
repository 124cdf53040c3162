using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Tooling.Apps;

/// <summary>One version of an app, and the objects that run it. Pure.</summary>
/// <param name="Image">Pinned by digest, so that <c>rollout undo</c> returns to the same files.</param>
/// <param name="Processes">Shell commands by process name.</param>
/// <param name="Port">The value of <c>$PORT</c>, or 0 to let the scheduler choose a host port.</param>
internal sealed partial record AppVersion(
    string Name, string Namespace, string Image, IReadOnlyDictionary<string, string> Processes, int Port)
{
    public const string AppLabel = AppLabels.App, ProcessLabel = AppLabels.Process;

    /// <summary>The pod annotation that holds <see cref="VersionOf"/>.</summary>
    public const string VersionAnnotation = "controlplane.dev/app-version";

    /// <summary>Followed by a flag's name, the Deployment annotation that stores the flag's last value.</summary>
    public const string FlagAnnotationPrefix = "controlplane.dev/deploy-";

    // On the template, so that it is reverted with it.
    private const string SettingsAnnotation = "controlplane.dev/app-settings";

    private const string PortName = "http";

    // Runs $0, and forwards the image's stop signal, which shells, scripts and npm do not. A single program gets it
    // first, so that it can stop its own children. A compound line has a trap, which makes its shell wait. The
    // container exits once the process group is empty.
    private const string SignalForwarder = """
        others() {
          for file in /proc/[0-9]*/stat; do
            read -r stat <$file && set -- ${stat##*) } && [ $3 = $$ -a $1 != Z -a ${stat%% *} != $$ ] && return
          done
        }
        stop() {
          trap '' TERM INT QUIT WINCH
          if [ "$guard" ]; then kill -TERM -$$ || kill -TERM $!; else kill -$1 $!; fi
          wait $!; code=$?
          [ "$guard" ] || kill -TERM -$$
          while others; do sleep 0.1; done
          exit $code
        } 2>/dev/null
        trap 'stop TERM' TERM; trap 'stop INT' INT; trap 'stop QUIT' QUIT; trap 'stop WINCH' WINCH
        unset guard; [ "${0%% *}" = exec ] || guard="trap 'wait; exit' TERM; "
        /bin/sh -c "$guard$0" & wait $!
        """;

    /// <summary>The flags that the next deploy defaults to, by annotation.</summary>
    public IReadOnlyDictionary<string, string> Flags { get; init; } = new Dictionary<string, string>();

    /// <summary>The host of the first rule, or null to keep that of an existing Ingress.</summary>
    public string? Host { get; init; }

    /// <summary>If not empty, replaces all hosts of the Ingress.</summary>
    public IReadOnlyList<string> Hosts { get; init; } = [];

    public AppSettings Settings { get; init; } = new(new JsonObject());

    /// <summary>The immutable copy of the config, or null before it is made.</summary>
    public string? ConfigSecret { get; init; }

    /// <summary>The UID that owns <c>/app</c> and runs the processes, or null to leave it to the image.</summary>
    public long? UserId { get; init; }

    /// <summary>Whether the app predates releases. It then gets no default build, user or requests.</summary>
    public bool IsAdopted { get; init; }

    public IEnumerable<(string Name, string Size)> Claims => (Settings.Document.Object("processes") ?? [])
        .SelectMany(process => process.Value.Object("volumes") ?? [])
        .Select(volume => (ClaimOf(volume.Key), volume.Value.At("size")?.ToString() ?? "1Gi"));

    /// <summary>Whether a new Service gets no cluster IP, which a rootless node could not serve.</summary>
    public bool IsHeadless { get; init; }

    public bool HasWeb => Processes.ContainsKey(Procfile.Web);

    public IEnumerable<string> LongRunning => Processes.Keys.Where(process => process != Procfile.Release);

    public string NameOf(string process) => $"{Name}-{process}";

    public static string SnapshotPrefix(string app) => $"{app}.config-";

    public static bool PredatesReleases(JsonObject deployment) => AppliedSettingsOf(deployment).Flag("adopted") ?? true;

    public static JsonObject Scale(JsonObject? deployment, string name, long replicas)
    {
        if (deployment is null) throw new CommandException($"deployment/{name} does not exist; deploy the app again");
        deployment.ObjectOrNew("spec")["replicas"] = replicas;
        return deployment;
    }

    /// <summary>Hashes all that a process runs with. It identifies the pods of this version.</summary>
    public string VersionOf(string process) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(
        $"{Image}\n{Port}\n{Processes[process]}\n{ConfigSecret}\n{Settings.Of(process)?.ToJsonString()}")), 0, 6);

    /// <summary>Returns a pod that idles for commands to be executed in it, with the settings of a process.</summary>
    public JsonObject IdlePod(string process, TimeSpan lifetime)
    {
        var seconds = (long)Math.Ceiling(lifetime.TotalSeconds);
        var idle = this with { Processes = new Dictionary<string, string> { [process] = $"sleep {seconds}" } };
        var pod = NewTemplate(process);
        idle.SetVersion(pod, process);
        pod["apiVersion"] = "v1";
        pod["kind"] = "Pod";
        pod.Metadata()["generateName"] = $"{NameOf(process)}-";

        // Without this label, no Deployment or Service of the app selects the pod.
        pod.Metadata().ObjectOrNew("labels").Remove(ProcessLabel);
        pod["spec"]!["restartPolicy"] = "Never";
        return pod;
    }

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

    /// <param name="existing">Modified and returned. Unchanged settings do not overwrite a user's edits.</param>
    public JsonObject DeploymentOf(string process, JsonObject? existing)
    {
        var deployment = existing ?? NewObject("apps/v1", "Deployment", NameOf(process), process, new()
        {
            ["selector"] = new JsonObject { ["matchLabels"] = LabelsOf(process) },

            // Old pods stop only after new ones are ready, so a version that fails costs no capacity.
            ["strategy"] = JsonNode.Parse("""{"rollingUpdate": {"maxUnavailable": 0, "maxSurge": "100%"}}"""),

            // Without a probe, surviving for a moment is the only sign of health.
            ["minReadySeconds"] = process == Procfile.Web ? 1 : 3,
            ["template"] = NewTemplate(process),
        });
        var annotations = deployment.Metadata().ObjectOrNew("annotations");
        foreach (var (key, value) in Flags) annotations[key] = value;
        if (existing is null) annotations["controlplane.dev/rollback-on-failure"] = "true";
        var old = AppliedSettingsOf(existing);

        // Applied only when the setting changes, so that `app scale` outlasts a deploy.
        if (Settings.Of(process).Number("replicas") is { } replicas && replicas != old.Number("replicas"))
        {
            Scale(deployment, NameOf(process), replicas);
        }

        SetVersion(deployment.Object("spec", "template")!, process, old);
        return deployment;
    }

    public JsonObject ServiceOf(JsonObject? existing)
    {
        var port = new JsonObject { ["name"] = PortName, ["port"] = 80, ["targetPort"] = PortName };
        var spec = new JsonObject { ["selector"] = LabelsOf(Procfile.Web), ["ports"] = new JsonArray(port) };
        if (IsHeadless) spec["clusterIP"] = "None";
        return existing ?? NewObject("v1", "Service", Name, Procfile.Web, spec);
    }

    /// <param name="existing">Modified and returned. Only its hosts change.</param>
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
        if (Hosts.Count == 0) return ingress;
        ingress["spec"]!["rules"] = new JsonArray([.. Hosts.Distinct().Select(host =>
        {
            // A host keeps its rule, which a user may have edited. A new host gets a copy of the first.
            var rule = (rules.Items().FirstOrDefault(one => one.Text("host") == host) ?? rules[0]!).DeepClone();
            rule["host"] = host;
            return rule;
        })]);
        return ingress;
    }

    private JsonObject NewTemplate(string process)
    {
        var container = new JsonObject { ["name"] = process };
        if (!IsAdopted) container["resources"] = JsonNode.Parse("""{"requests": {"cpu": "50m", "memory": "64Mi"}}""");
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

    private void SetVersion(JsonObject template, string process, JsonObject? oldSettings = null)
    {
        var container = template.Items("spec", "containers").FirstOrDefault(one => one.Text("name") == process)
            ?? throw new CommandException(
                $"deployment/{NameOf(process)} has no container \"{process}\"; restore that name, or delete it");
        var annotations = template.Metadata().ObjectOrNew("annotations");
        annotations[VersionAnnotation] = VersionOf(process);
        var applied = Settings.Of(process)?.DeepClone().AsObject() ?? [];
        applied["adopted"] = IsAdopted;
        annotations[SettingsAnnotation] = applied.ToJsonString();
        container["image"] = Image;
        SetConfig(container);
        SetUser(template.ObjectOrNew("spec"), container);
        ApplySettings(template.ObjectOrNew("spec"), container, Settings.Of(process), oldSettings);

        // Kubernetes expands $(NAME) and $$.
        var line = Processes[process];
        string[] script =
            [SignalForwarder.ReplaceLineEndings("\n"), NeedsShell().IsMatch(line) ? line : $"exec {line}"];
        container.SetTexts(
            "command", ["/bin/sh", "-c", .. script.Select(part => ExpandedDollar().Replace(part, _ => "$$"))]);
        if (process != Procfile.Web) return;

        if (Port == 0) annotations[DynamicPorts.Annotation] = PortName;
        else annotations.Remove(DynamicPorts.Annotation);
        SetItem(container, "env", "PORT", "value", Port == 0 ? null : JsonValue.Create($"{Port}"));
        SetItem(container, "ports", PortName, "containerPort", Port == 0 ? null : JsonValue.Create(Port));
    }

    private static JsonObject? AppliedSettingsOf(JsonObject? deployment) => JsonNode.Parse(
        deployment.TextOrNull("spec", "template", "metadata", "annotations", SettingsAnnotation) ?? "{}") as JsonObject;

    private string ClaimOf(string volume) => $"{Name}.volume-{volume}";

    private void SetConfig(JsonObject container)
    {
        var source = container.Items("envFrom").FirstOrDefault(one => one.Text("secretRef", "name") is var name
            && (name == $"{Name}-env" || name.StartsWith(SnapshotPrefix(Name), StringComparison.Ordinal)));

        // Inserted first, because a later source takes precedence, and the user's own sources should.
        if (source is null) (container["envFrom"] ??= new JsonArray()).AsArray().Insert(0, source = []);
        source["secretRef"] =
            new JsonObject { ["name"] = ConfigSecret ?? $"{Name}-env", ["optional"] = ConfigSecret is null };
    }

    // The user follows the image, because it owns /app. A container's own runAsUser takes precedence.
    private void SetUser(JsonObject pod, JsonObject container)
    {
        if (UserId is null && IsAdopted) return;
        var security = pod.ObjectOrNew("securityContext");
        security["runAsUser"] = UserId;
        security["runAsNonRoot"] = UserId > 0;

        // With these fields, the pod meets the Pod Security level "restricted".
        var restricted = JsonNode.Parse("""{"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}""");
        if (UserId > 0)
        {
            security["seccompProfile"] ??= new JsonObject { ["type"] = "RuntimeDefault" };
            container["securityContext"] ??= restricted;
        }
        else if (JsonNode.DeepEquals(container["securityContext"], restricted))
        {
            container.Remove("securityContext");
        }
    }

    // Applies only the settings that differ from the last deploy's, so that a user's edits of the others stay.
    private void ApplySettings(JsonObject pod, JsonObject container, JsonObject? settings, JsonObject? old)
    {
        bool HasChanged(string key) => !JsonNode.DeepEquals(settings.At(key), old.At(key));
        JsonObject Resources(string kind) => container.ObjectOrNew("resources").ObjectOrNew(kind);
        if (HasChanged("cpu")) Resources("requests")["cpu"] = settings.At("cpu")?.ToString() ?? "50m";
        if (HasChanged("memory"))
        {
            var memory = settings.At("memory")?.ToString();
            Resources("requests")["memory"] = memory ?? "64Mi";
            if (memory is null) Resources("limits").Remove("memory");
            else Resources("limits")["memory"] = memory;
        }

        if (HasChanged("health"))
        {
            var path = settings.TextOrNull("health");
            var action = new JsonObject { ["port"] = PortName };
            if (path is not null) action["path"] = path;
            container["readinessProbe"] =
                new JsonObject { [path is null ? "tcpSocket" : "httpGet"] = action, ["periodSeconds"] = 1 };
        }

        if (!HasChanged("volumes")) return;
        foreach (var (name, _) in (old.Object("volumes") ?? []).Concat(settings.Object("volumes") ?? []))
        {
            var path = settings.TextOrNull("volumes", name, "path");
            var claim = path is null ? null : new JsonObject { ["claimName"] = ClaimOf(name) };
            SetItem(pod, "volumes", name, "persistentVolumeClaim", claim);
            SetItem(container, "volumeMounts", name, "mountPath", path);
        }
    }

    /// <summary>Sets a field of a list's named item, or removes the item if the value is null.</summary>
    public static void SetItem(JsonObject container, string list, string name, string field, JsonNode? value)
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
