using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Apps.Engines;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>One database of an app, and the objects that run it. Pure.</summary>
/// <param name="Settings">Its entry in <c>Appfile.yaml</c>.</param>
internal sealed record AppDatabase(string App, string Namespace, DatabaseSettings Settings)
{
    public const string PasswordKey = "password";

    // On the template, so that it is reverted with it.
    private const string SettingsAnnotation = "controlplane.dev/database-settings";

    // The user nobody. initdb needs an entry in /etc/passwd, and the UID of postgres differs between images.
    private const int UserId = 65534;

    public DatabaseEngine Engine => Settings.Engine;

    /// <summary>The name of the StatefulSet, Service, Secret and NetworkPolicy.</summary>
    public string Name => NameOf(App, Engine);

    public long Version => Settings.Version;

    /// <summary>Has the major version, so that every backup names the version that can read it.</summary>
    public string Claim => $"{App}.{Engine.Name}-{Version}";

    public string Variable => Settings.Variable;

    public static string NameOf(string app, DatabaseEngine engine) => $"{app}-{engine.Name}";

    public static List<AppDatabase> AllOf(AppVersion? app) =>
        app is null ? [] : [.. app.Settings.Databases.Select(one => new AppDatabase(app.Name, app.Namespace, one))];

    public static AppDatabase? Find(AppVersion? app, DatabaseEngine engine) =>
        AllOf(app).Find(database => database.Engine == engine);

    public string UrlOf(string password) => Engine.UrlOf(password, $"{Name}.{Namespace}.svc:{Engine.Port}");

    /// <summary>Returns the objects of a first deploy, without the Secret.</summary>
    public IEnumerable<JsonObject> NewObjects() => [NewClaim(), NewPolicy(), NewService(), StatefulSetOf(null)];

    public JsonObject NewSecret(string password)
    {
        var secret = NewObject("v1", "Secret", Name);
        secret["immutable"] = true;
        secret.ObjectOrNew("data")[PasswordKey] = Convert.ToBase64String(Encoding.UTF8.GetBytes(password));
        return secret;
    }

    // Not a volumeClaimTemplate: that is immutable, and its claim would get neither a new size nor a new schedule.
    public JsonObject NewClaim()
    {
        var claim = NewObject("v1", "PersistentVolumeClaim", Claim);
        var spec = claim.ObjectOrNew("spec");
        spec.SetTexts("accessModes", ["ReadWriteOnce"]);
        spec.ObjectOrNew("resources").ObjectOrNew("requests")["storage"] = Settings.Size;
        return claim;
    }

    public JsonObject NewPolicy()
    {
        var policy = NewObject("networking.k8s.io/v1", "NetworkPolicy", Name);
        policy["spec"] = JsonNode.Parse($$"""
            {"podSelector": {"matchLabels": {{Labels().ToJsonString()}} }, "policyTypes": ["Ingress"], "ingress": [{
              "from": [{"podSelector": {"matchLabels": {"{{AppLabels.App}}": "{{App}}"} } }],
              "ports": [{"port": {{Engine.Port}} }]}]}
            """);
        return policy;
    }

    public JsonObject NewService()
    {
        var service = NewObject("v1", "Service", Name);
        var port = new JsonObject { ["name"] = Engine.Name, ["port"] = Engine.Port };
        service["spec"] = new JsonObject { ["selector"] = Labels(), ["ports"] = new JsonArray(port) };
        return service;
    }

    /// <param name="existing">Modified and returned. Unchanged settings do not overwrite a user's edits.</param>
    public JsonObject StatefulSetOf(JsonObject? existing)
    {
        var set = existing ?? NewStatefulSet();
        set.Metadata().ObjectOrNew("labels")[AppLabels.DatabaseVersion] = $"{Version}";
        var template = set.ObjectOrNew("spec").ObjectOrNew("template");
        var annotations = template.Metadata().ObjectOrNew("annotations");
        var old = JsonNode.Parse(annotations.TextOrNull(SettingsAnnotation) ?? "{}");
        var wanted = new JsonObject
        {
            ["version"] = $"{Version}",
            ["image"] = Settings.Image,
            ["cpu"] = Settings.CpuRequest,
            ["memory"] = Settings.MemoryLimit ?? "",
        };
        annotations[SettingsAnnotation] = wanted.ToJsonString();

        var pod = template.ObjectOrNew("spec");
        var containers = pod.Items("containers").ToList();
        var container = containers.Find(one => one.Text("name") == Engine.Name) ?? containers[0];
        bool HasChanged(string key) => wanted.Text(key) != old.TextOrNull(key);
        if (HasChanged("version"))
        {
            AppVersion.SetItem(container, "env", "MAJOR_VERSION", "value", $"{Version}");
            AppVersion.SetItem(
                pod, "volumes", "data", "persistentVolumeClaim", new JsonObject { ["claimName"] = Claim });
        }

        if (HasChanged("image")) container["image"] = Settings.Image;
        if (HasChanged("cpu")) AppVersion.SetCpu(container, Settings.CpuRequest);
        if (HasChanged("memory")) AppVersion.SetMemory(container, Settings.MemoryRequest, Settings.MemoryLimit);
        return set;
    }

    private JsonObject NewStatefulSet()
    {
        // Orphans of commands must not become children of PID 1: PostgreSQL takes their exit for a crash.
        var pod = JsonNode.Parse($$"""
            {"shareProcessNamespace": true, "automountServiceAccountToken": false, "enableServiceLinks": false,
             "terminationGracePeriodSeconds": 120,
             "securityContext": {"runAsNonRoot": true, "runAsUser": {{UserId}}, "runAsGroup": {{UserId}},
               "fsGroup": {{UserId}}, "fsGroupChangePolicy": "OnRootMismatch",
               "seccompProfile": {"type": "RuntimeDefault"} },
             "volumes": [{"name": "tmp", "emptyDir": {} }, {"name": "shm", "emptyDir": {"medium": "Memory"} }]}
            """)!;
        pod["containers"] = new JsonArray(NewContainer());
        var annotations = new JsonObject { [RuntimeLabels.Runtime] = "images" };
        var set = NewObject("apps/v1", "StatefulSet", Name);
        set["spec"] = new JsonObject
        {
            ["serviceName"] = Name,

            // With OrderedReady, a corrected template would not replace a pod that never became ready.
            ["podManagementPolicy"] = "Parallel",
            ["selector"] = new JsonObject { ["matchLabels"] = Labels() },
            ["template"] = new JsonObject
            {
                ["metadata"] = new JsonObject { ["labels"] = Labels(), ["annotations"] = annotations },
                ["spec"] = pod,
            },
        };
        return set;
    }

    private JsonObject NewContainer()
    {
        // There is no other replica, so a later probe could only turn a slow moment into an outage.
        var container = JsonNode.Parse($$"""
            {"name": "{{Engine.Name}}", "ports": [{"containerPort": {{Engine.Port}} }],
             "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]} },
             "startupProbe": {"periodSeconds": 1, "timeoutSeconds": 10, "failureThreshold": 86400},
             "volumeMounts": [{"name": "data", "mountPath": "{{DatabaseEngine.MountPath}}"},
               {"name": "tmp", "mountPath": "/tmp"}, {"name": "shm", "mountPath": "/dev/shm"}]}
            """)!.AsObject();
        SetCommand(container, Engine.Start);
        SetCommand(container.ObjectOrNew("startupProbe").ObjectOrNew("exec"), Engine.Probe);
        if (Engine.PreStop is { } preStop)
        {
            SetCommand(container.ObjectOrNew("lifecycle").ObjectOrNew("preStop").ObjectOrNew("exec"), preStop);
        }

        var password = new JsonObject { ["secretKeyRef"] = new JsonObject { ["name"] = Name, ["key"] = PasswordKey } };
        AppVersion.SetItem(container, "env", Engine.PasswordVariable, "valueFrom", password);
        foreach (var (name, value) in Engine.Environment) SetVariable(name, value);
        SetVariable("CONTROLPLANE_BACKUP_HOOK", DatabaseEngine.WithPrelude(Engine.Backup));
        SetVariable("CONTROLPLANE_BACKUP_DIR", DatabaseEngine.SnapshotDirectory);
        return container;

        void SetVariable(string name, string value) => AppVersion.SetItem(container, "env", name, "value", value);

        static void SetCommand(JsonObject owner, string script) =>
            owner.SetTexts("command", DatabaseEngine.CommandOf(script));
    }

    private JsonObject Labels() => new() { [AppLabels.App] = App, [AppLabels.Database] = Engine.Name };

    private JsonObject NewObject(string apiVersion, string kind, string name) => new()
    {
        ["apiVersion"] = apiVersion,
        ["kind"] = kind,
        ["metadata"] = new JsonObject { ["name"] = name, ["namespace"] = Namespace, ["labels"] = Labels() },
    };
}
