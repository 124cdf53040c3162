using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

// The pod templates of a version.
internal sealed partial record AppVersion
{
    /// <summary>Among the flags if the image has <see cref="SettingDefaults.JvmLauncher"/>.</summary>
    public const string JvmFlag = FlagAnnotationPrefix + "jvm";

    // $PORT of the other processes, if that of web is only chosen when its pod is scheduled.
    private const int UnusedPort = 8080;

    /// <summary>The words that precede each command in the image.</summary>
    public string[] Launcher => Flags.ContainsKey(JvmFlag) ? [SettingDefaults.JvmLauncher] : [];

    private string DefaultMemoryRequest =>
        Flags.ContainsKey(JvmFlag) ? SettingDefaults.JvmMemoryRequest : SettingDefaults.ProcessMemoryRequest;

    /// <summary>Returns the template of a pod that runs a shell command once, with the image and config.</summary>
    /// <param name="process">Names the container, and selects the settings. It need not be in the Procfile.</param>
    public JsonObject OneOffTemplate(string process, string command)
    {
        var oneOff = this with { Processes = new Dictionary<string, string> { [process] = command } };
        var template = NewTemplate(process);
        oneOff.SetVersion(template, process);

        // Without this label, no Deployment or Service of the app selects the pod.
        template.Metadata().ObjectOrNew("labels").Remove(ProcessLabel);
        template["spec"]!["restartPolicy"] = "Never";
        return template;
    }

    /// <summary>Returns a pod that idles for commands to be executed in it, with the settings of a process.</summary>
    public JsonObject IdlePod(string process, TimeSpan lifetime)
    {
        var idle = $"sleep {(long)Math.Ceiling(lifetime.TotalSeconds)}";
        var pod = OneOffTemplate(process, idle);

        // A build's pod has only the base image.
        ProcessCommand.Set(pod.Items("spec", "containers").Single(), idle, launcher: []);
        pod["apiVersion"] = "v1";
        pod["kind"] = "Pod";
        pod.Metadata()["generateName"] = $"{NameOf(process)}-";
        return pod;
    }

    private JsonObject NewTemplate(string process)
    {
        var container = new JsonObject { ["name"] = process };
        AddDefaultRequests(container);
        if (process == Procfile.Web) container["readinessProbe"] = WebProbes.NewProbe(path: null);

        // As PID 1, a process without a handler would ignore SIGTERM.
        var spec = new JsonObject { ["shareProcessNamespace"] = true, ["containers"] = new JsonArray(container) };
        if (process == Procfile.Web) WebDrain.Set(spec, container, Settings.Of(process));

        // An app named "server" would give all others SERVER_PORT=tcp://…, which they may read as a setting.
        spec["enableServiceLinks"] = false;
        return new()
        {
            ["metadata"] = new JsonObject
            {
                ["labels"] = LabelsOf(process),
                ["annotations"] = new JsonObject { [RuntimeLabels.Runtime] = "images" },
            },
            ["spec"] = spec,
        };
    }

    private void SetVersion(JsonObject template, string process, ProcessSettings? oldSettings = null)
    {
        var settings = Settings.Of(process);
        var old = oldSettings ?? new ProcessSettings(Document: null);
        var container = template.Items("spec", "containers").FirstOrDefault(one => one.Text("name") == process)
            ?? throw new UserException(
                $"deployment/{NameOf(process)} has no container \"{process}\"; restore that name, or delete it");
        var annotations = template.Metadata().ObjectOrNew("annotations");
        annotations[VersionAnnotation] = VersionOf(process);
        var applied = settings.Document?.DeepClone().AsObject() ?? [];
        applied[DefaultsMarkers.AdoptedKey] = IsAdopted;
        annotations[SettingsAnnotation] = applied.ToJsonString();
        container["image"] = Image;
        AddMissingDefaults(template.ObjectOrNew("spec"), container, process);
        SetConfig(container);
        SetUser(template.ObjectOrNew("spec"), container, old);
        ApplySettings(template.ObjectOrNew("spec"), container, settings, old);
        SetFilledVolumes(annotations, settings, old);
        ProcessCommand.Set(container, Processes[process], Launcher);
        if (process != Procfile.Web)
        {
            // As on Heroku, code that all processes share can read it.
            var port = Port == 0 ? UnusedPort : Port;
            ContainerEdits.SetItem(container, "env", "PORT", "value", $"{port}");
            return;
        }

        WebDrain.Update(template.ObjectOrNew("spec"), container, settings, old);
        WebProbes.Set(annotations, container, settings, old, CheckedHost);
        WebProbes.SetRestart(annotations);
        if (Port == 0) annotations[DynamicPorts.Annotation] = PortName;
        else annotations.Remove(DynamicPorts.Annotation);
        ContainerEdits.SetItem(container, "env", "PORT", "value", Port == 0 ? null : JsonValue.Create($"{Port}"));
        ContainerEdits.SetItem(
            container, "ports", PortName, "containerPort", Port == 0 ? null : JsonValue.Create(Port));
    }

    // The annotation may also name volumes that a user has added.
    private static void SetFilledVolumes(JsonObject annotations, ProcessSettings settings, ProcessSettings old)
    {
        var own = settings.Volumes.Where(volume => volume.Claim is null);
        var names = annotations.Text(AgentAnnotations.FillVolumes).Split(',', StringSplitOptions.RemoveEmptyEntries)
            .Except(old.Volumes.Select(volume => volume.Name)).Union(own.Select(volume => volume.Name)).ToList();
        if (names.Count == 0) annotations.Remove(AgentAnnotations.FillVolumes);
        else annotations[AgentAnnotations.FillVolumes] = string.Join(',', names);
    }

    // Each is added only once, so that a user's later edit stays.
    private void AddMissingDefaults(JsonObject pod, JsonObject container, string process)
    {
        if (Missing.Requests) AddDefaultRequests(container);
        if (Missing.NoServiceLinks) pod["enableServiceLinks"] = false;
        if (Missing.LongDrain && process == Procfile.Web) WebDrain.Lengthen(pod, container, Settings.Of(process));
    }

    // A limit without a request is the request too.
    private void AddDefaultRequests(JsonObject container)
    {
        var resources = container.ObjectOrNew("resources");
        var requests = resources.ObjectOrNew("requests");
        if (resources.At("limits", "cpu") is null) requests["cpu"] ??= SettingDefaults.CpuRequest;
        if (resources.At("limits", "memory") is null) requests["memory"] ??= DefaultMemoryRequest;
    }

    /// <summary>Returns the settings that the last release applied to a Deployment.</summary>
    public static ProcessSettings AppliedSettingsOf(JsonObject? deployment)
    {
        var applied = deployment.TextOrNull("spec", "template", "metadata", "annotations", SettingsAnnotation);
        return new(JsonNode.Parse(applied ?? "{}") as JsonObject);
    }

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
    private void SetUser(JsonObject pod, JsonObject container, ProcessSettings old)
    {
        if (UserId is null && IsAdopted && old.Document.Flag(DefaultsMarkers.AdoptedKey) != false) return;
        SetUser(pod, container, UserId);
    }

    public static void SetUser(JsonObject pod, JsonObject container, long? userId)
    {
        var security = pod.ObjectOrNew("securityContext");
        security["runAsUser"] = userId;
        security["runAsNonRoot"] = userId > 0;

        // With these fields, the pod meets the Pod Security level "restricted".
        var restricted = JsonNode.Parse("""{"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}""");
        if (userId > 0)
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
    private void ApplySettings(JsonObject pod, JsonObject container, ProcessSettings settings, ProcessSettings old)
    {
        if (!settings.HasSameCpu(old)) ContainerEdits.SetCpu(container, settings.CpuRequest);
        var memory = settings.MemoryLimit ?? DefaultMemoryRequest;
        if (!settings.HasSameMemory(old)) ContainerEdits.SetMemory(container, memory, settings.MemoryLimit);
        if (settings.HasSameVolumes(old)) return;
        foreach (var name in old.Volumes.Concat(settings.Volumes).Select(volume => volume.Name))
        {
            var wanted = settings.Volumes.FirstOrDefault(volume => volume.Name == name);
            var path = wanted?.MountPath;
            var claim = path is null ? null : new JsonObject { ["claimName"] = AppVolume.ClaimOf(Name, wanted!) };
            ContainerEdits.SetItem(pod, "volumes", name, "persistentVolumeClaim", claim);
            ContainerEdits.SetItem(container, "volumeMounts", name, "mountPath", path);
        }
    }
}
