using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Apps.Engines;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>One database of an app, and the objects that run it. Pure.</summary>
/// <param name="Settings">Its entry in <c>Appfile.yaml</c>.</param>
internal sealed record AppDatabase(string App, string Namespace, DatabaseSettings Settings)
{
    public const string PasswordKey = "password";

    private const string TlsKey = "tls.pem";

    // On the template, so that it is reverted with it.
    private const string SettingsAnnotation = "controlplane.dev/database-settings";

    private const int UserId = DatabaseEngine.UserId;

    public DatabaseEngine Engine => Settings.Engine;

    /// <summary>The name of the StatefulSet, Service, Secret and NetworkPolicy.</summary>
    public string Name => NameOf(App, Engine);

    public long Version => Settings.Version;

    /// <summary>Has the major version, so that every backup names the version that can read it.</summary>
    public string Claim => $"{App}.{Engine.Name}-{Version}";

    public string Variable => Settings.Variable;

    public string Host => $"{Name}.{Namespace}.svc";

    /// <summary>Whether release 0.4 created it, whose role <c>app</c> always stays a superuser.</summary>
    public bool PredatesRoles { get; private init; }

    /// <summary>The names of further databases in the same server.</summary>
    public List<string> Extra => Settings.Extra ?? (PredatesRoles ? [] : Settings.DetectedExtra);

    public bool IsSuperuser => PredatesRoles || (Settings.IsSuperuser ?? IsSuperuserByDefault);

    public MemberObjects Members => new(App, Namespace, Claim);

    private bool IsSuperuserByDefault { get; init; } = true;

    public static string NameOf(string app, DatabaseEngine engine) => $"{app}-{engine.Name}";

    public static List<AppDatabase> AllOf(AppVersion? app) =>
        app is null ? [] : [.. app.Settings.Databases.Select(one => new AppDatabase(app.Name, app.Namespace, one))];

    public static AppDatabase? Find(AppVersion? app, DatabaseEngine engine) =>
        AllOf(app).Find(database => database.Engine == engine);

    /// <param name="claim">The stored claim, which records how the database was created.</param>
    public AppDatabase On(JsonObject claim) => this with
    {
        PredatesRoles = claim.At("metadata", "annotations", DatabaseAnnotations.Scripts) is null,
        IsSuperuserByDefault = claim.Text("metadata", "annotations", DatabaseAnnotations.Superuser) != "false",
    };

    /// <summary>The name under which Rails looks for the URL of one of <see cref="Extra"/>.</summary>
    public static string VariableOf(string extra) => $"{extra.ToUpperInvariant()}_DATABASE_URL";

    /// <param name="extra">Null for the main database.</param>
    public string UrlOf(string password, string? extra = null)
    {
        if (Engine == DatabaseEngine.Redis) return $"redis://default:{password}@{Host}:{Engine.Port}/0";

        // With any other mode, node-postgres would reject the self-signed certificate.
        var database = extra is null ? "app" : $"app_{extra}";
        return $"{Settings.Scheme}://app:{password}@{Host}:{Engine.Port}/{database}?sslmode=disable";
    }

    /// <summary>Returns the objects of a first deploy, without the Secret.</summary>
    public IEnumerable<JsonObject> NewObjects()
    {
        var set = StatefulSetOf(null);
        var service = NewService();
        List<JsonObject> objects = [NewClaim(), NewPolicy(), service, set];
        if (!Settings.IsReplicated) return objects;
        MemberTemplate.ToFirst(set, Members, history: "chosen-by-the-deploy");
        service["spec"]!["selector"]![DatabaseMembers.RoleLabel] = DatabaseMembers.Primary;
        objects.AddRange(Members.NewAccess().Select(one => one.Document));
        objects.AddRange(Members.ConfigMapNames.Select(Members.NewConfigMap));
        objects.AddRange(DatabaseMembers.Added.Select(member => Members.NewClaim(member, NewClaim())));
        objects.AddRange(DatabaseMembers.Added.Select(member => MemberTemplate.CopyFor(member, set, Members)));
        return objects;
    }

    /// <param name="tlsPem">A certificate and its key, or null.</param>
    public JsonObject NewSecret(string password, string? tlsPem)
    {
        var secret = NewObject("v1", "Secret", Name);
        secret["immutable"] = true;
        secret.ObjectOrNew("data")[PasswordKey] = Convert.ToBase64String(Encoding.UTF8.GetBytes(password));
        if (tlsPem is not null) secret["data"]![TlsKey] = Convert.ToBase64String(Encoding.UTF8.GetBytes(tlsPem));
        return secret;
    }

    // Not a volumeClaimTemplate: that is immutable, and its claim would get neither a new size nor a new schedule.
    public JsonObject NewClaim()
    {
        var claim = NewObject("v1", "PersistentVolumeClaim", Claim);
        claim.Metadata().ObjectOrNew("annotations")[DatabaseAnnotations.Scripts] = $"{DatabaseTemplate.Revision}";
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
        var before = template.DeepClone();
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
        var container = DatabaseTemplate.ContainerOf(set, Engine);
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
        DatabaseTemplate.SetVariable(container, "APP_ROLE", IsSuperuser ? "" : "nosuperuser");
        DatabaseTemplate.SetVariable(container, "EXTENSIONS", string.Join(' ', Settings.Extensions));
        var extra = Extra.Distinct().Select(name => $"app_{name}");
        DatabaseTemplate.SetVariable(container, "EXTRA_DATABASES", string.Join(' ', extra));

        // New scripts alone are no reason for a deploy to restart a database.
        if (!JsonNode.DeepEquals(before, template)) DatabaseTemplate.Update(set, Engine);
        if (Engine == DatabaseEngine.Postgres && !PredatesRoles && !DatabaseTemplate.IsOutdated(set))
        {
            var script = Settings.BackupSchedule is null ? "" : DatabaseEngine.WithPrelude(Engine.Script("archive"));
            DatabaseTemplate.SetVariable(container, DatabaseEngine.ArchiveVariable, script);
        }

        return set;
    }

    /// <summary>Whether a StatefulSet was last written for the declared image.</summary>
    public bool HasImage(JsonObject set)
    {
        var applied = set.TextOrNull("spec", "template", "metadata", "annotations", SettingsAnnotation);
        return JsonNode.Parse(applied ?? "{}").Text("image") == Settings.Image;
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
        var password = new JsonObject { ["secretKeyRef"] = new JsonObject { ["name"] = Name, ["key"] = PasswordKey } };
        AppVersion.SetItem(container, "env", Engine.PasswordVariable, "valueFrom", password);
        if (Engine != DatabaseEngine.Postgres) return container;

        // The Secret outlasts `app db destroy`, and one of release 0.4 has no certificate.
        var tls = new JsonObject { ["name"] = Name, ["key"] = TlsKey, ["optional"] = true };
        AppVersion.SetItem(container, "env", "TLS_PEM", "valueFrom", new JsonObject { ["secretKeyRef"] = tls });
        return container;
    }

    private JsonObject Labels() => new() { [AppLabels.App] = App, [AppLabels.Database] = Engine.Name };

    private JsonObject NewObject(string apiVersion, string kind, string name) => new()
    {
        ["apiVersion"] = apiVersion,
        ["kind"] = kind,
        ["metadata"] = new JsonObject { ["name"] = name, ["namespace"] = Namespace, ["labels"] = Labels() },
    };
}
