using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Settings;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Versions;

// The pod templates of a version.
internal sealed partial record AppVersion
{
    // $PORT of the other processes, if that of web is only chosen when its pod is scheduled.
    private const int UnusedPort = 8080;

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
        var pod = OneOffTemplate(process, $"sleep {(long)Math.Ceiling(lifetime.TotalSeconds)}");
        pod["apiVersion"] = "v1";
        pod["kind"] = "Pod";
        pod.Metadata()["generateName"] = $"{NameOf(process)}-";
        return pod;
    }

    private JsonObject NewTemplate(string process)
    {
        var container = new JsonObject { ["name"] = process };
        if (!IsAdopted)
        {
            var requests = container.ObjectOrNew("resources").ObjectOrNew("requests");
            requests["cpu"] = SettingDefaults.CpuRequest;
            requests["memory"] = SettingDefaults.ProcessMemoryRequest;
        }

        if (process == Procfile.Web) container["readinessProbe"] = WebProbes.NewProbe(path: null);

        // As PID 1, a process without a handler would ignore SIGTERM.
        var spec = new JsonObject { ["shareProcessNamespace"] = true, ["containers"] = new JsonArray(container) };
        if (process == Procfile.Web) WebDrain.Set(spec, container, Settings.Of(process));

        // An app named "server" would give all others SERVER_PORT=tcp://…, which they may read as a setting.
        if (!HasLegacyDefaults) spec["enableServiceLinks"] = false;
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
        applied[AdoptedKey] = IsAdopted;
        annotations[SettingsAnnotation] = applied.ToJsonString();
        container["image"] = Image;
        SetConfig(container);
        SetUser(template.ObjectOrNew("spec"), container);
        ApplySettings(template.ObjectOrNew("spec"), container, settings, old);
        ProcessCommand.Set(container, Processes[process]);
        if (process != Procfile.Web)
        {
            // As on Heroku, code that all processes share can read it.
            if (!HasLegacyDefaults) SetItem(container, "env", "PORT", "value", $"{(Port == 0 ? UnusedPort : Port)}");
            return;
        }

        WebDrain.Update(template.ObjectOrNew("spec"), container, settings, old);
        WebProbes.Set(annotations, container, settings, old, CheckedHost);
        if (Port == 0) annotations[DynamicPorts.Annotation] = PortName;
        else annotations.Remove(DynamicPorts.Annotation);
        SetItem(container, "env", "PORT", "value", Port == 0 ? null : JsonValue.Create($"{Port}"));
        SetItem(container, "ports", PortName, "containerPort", Port == 0 ? null : JsonValue.Create(Port));
    }

    private static ProcessSettings AppliedSettingsOf(JsonObject? deployment)
    {
        var applied = deployment.TextOrNull("spec", "template", "metadata", "annotations", SettingsAnnotation);
        return new(JsonNode.Parse(applied ?? "{}") as JsonObject);
    }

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
    private void ApplySettings(JsonObject pod, JsonObject container, ProcessSettings settings, ProcessSettings old)
    {
        if (!settings.HasSameCpu(old)) SetCpu(container, settings.CpuRequest);
        if (!settings.HasSameMemory(old)) SetMemory(container, settings.MemoryRequest, settings.MemoryLimit);
        if (settings.HasSameVolumes(old)) return;
        foreach (var name in old.Volumes.Concat(settings.Volumes).Select(volume => volume.Name))
        {
            var path = settings.Volumes.FirstOrDefault(volume => volume.Name == name)?.MountPath;
            var claim = path is null ? null : new JsonObject { ["claimName"] = ClaimOf(name) };
            SetItem(pod, "volumes", name, "persistentVolumeClaim", claim);
            SetItem(container, "volumeMounts", name, "mountPath", path);
        }
    }

    public static void SetCpu(JsonObject container, string request) =>
        container.ObjectOrNew("resources").ObjectOrNew("requests")["cpu"] = request;

    /// <param name="limit">Null removes the limit.</param>
    public static void SetMemory(JsonObject container, string request, string? limit)
    {
        var resources = container.ObjectOrNew("resources");
        resources.ObjectOrNew("requests")["memory"] = request;
        if (limit is null) resources.ObjectOrNew("limits").Remove("memory");
        else resources.ObjectOrNew("limits")["memory"] = limit;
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
}
