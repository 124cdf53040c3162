using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Quantities;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Databases.Objects;

/// <summary>One database, and the objects that run it. Pure.</summary>
/// <param name="App">Its app, or the name of its DatabaseServer without the engine.</param>
internal sealed record DatabaseObjects(string App, string Namespace, DatabaseServerSpec Spec)
{
    public const string PasswordKey = "password";

    private const string TlsKey = "tls.pem";

    // On the template, so that it is reverted with it.
    private const string SettingsAnnotation = "controlplane.dev/database-settings";

    private const string DefaultCpu = "50m", DefaultMemoryRequest = "128Mi";

    private const int UserId = DatabaseEngine.UserId;

    public DatabaseEngine Engine => DatabaseEngine.All.First(engine => engine.Name == Spec.Engine);

    /// <summary>The name of the StatefulSet, Service, Secret and NetworkPolicy.</summary>
    public string Name => NameOf(App, Engine);

    public int Version => Spec.Version;

    /// <summary>Has the major version, so that every backup names the version that can read it.</summary>
    public string Claim => $"{App}.{Engine.Name}-{Version}";

    public string StateName => $"{Name}.state";

    public string UrlSecretName => $"{Name}-url";

    public string CheckPodName => $"{Name}-check";

    public string UpgradePodName => $"{Name}-upgrade";

    public string Image => Spec.Image ?? $"{Engine.Name}:{Version}";

    public string MemberImage => Spec.PatroniImage ?? Image;

    public bool IsReplicated => Spec.Replicas == DatabaseMembers.All.Count;

    /// <summary>Null if backups are turned off.</summary>
    public string? BackupSchedule => Spec.Backup == DatabaseServerSpec.NoBackup ? null : Spec.Backup ?? DefaultSchedule;

    // Redis has no archived log, so a lost disk loses everything since its last backup.
    private string DefaultSchedule => Engine == DatabaseEngine.Postgres ? "0 3 * * *" : "@every 1h";

    public string Host => $"{Name}.{Namespace}.svc";

    /// <summary>Whether release 0.4 created it, whose role <c>app</c> always stays a superuser.</summary>
    public bool PredatesRoles { get; private init; }

    /// <summary>The names of further databases in the same server.</summary>
    public IReadOnlyList<string> Extra => Spec.Extra;

    public bool IsSuperuser => PredatesRoles || (Spec.Superuser ?? IsSuperuserByDefault);

    /// <summary>Why it cannot have three members, or null.</summary>
    public string? ReplicaObstacle
    {
        get
        {
            if (!IsSuperuser) return null;
            var remedy = !PredatesRoles ? "set superuser: false" : "release 0.4 created this database, so "
                + "run `controlplane app db export` and `destroy`, deploy with superuser: false, and run `import`";
            return "replicas: 3 needs a role app that is no superuser, which could read the members' credentials; "
                + remedy;
        }
    }

    public MemberObjects Members => new(App, Namespace, Claim);

    private bool IsSuperuserByDefault { get; init; } = true;

    public static string NameOf(string app, DatabaseEngine engine) => $"{app}-{engine.Name}";

    /// <summary>Whether an object has the labels of this database. No other is changed, mounted or deleted.</summary>
    public bool Owns(JsonObject item) => item.Text("metadata", "labels", AppLabels.App) == App
        && item.Text("metadata", "labels", AppLabels.Database) == Engine.Name;

    /// <summary>Returns the major version in the name of a member's claim, or null for any other name.</summary>
    public int? VersionOf(string claim) =>
        claim.Split($"{App}.{Engine.Name}-") is ["", var rest] && int.TryParse(rest.Split('.')[0], out var version)
            ? version : null;

    public string UndoUpgradeCommand => $"controlplane app db undo postgres upgrade -a {App} -n {Namespace}";

    /// <param name="image">The one that is declared for the data, or null for the official one.</param>
    /// <param name="isKept">Whether a claim keeps data of the declared version.</param>
    public string MismatchWith(int dataVersion, string? image, bool isKept)
    {
        var mismatch = $"the version of {Engine.Name} is {Version}, but the data is of version {dataVersion}. "
            + $"Set `version: {dataVersion}`";
        if (image != Spec.Image) mismatch += image is null ? " and no image" : $" and `image: {image}`";
        if (isKept) return $"{mismatch}, or return to the kept data of version {Version}: {UndoUpgradeCommand}";
        return Engine == DatabaseEngine.Postgres && Version > dataVersion
            ? $"{mismatch}, or run: controlplane app db upgrade postgres {Version} -a {App} -n {Namespace}"
            : $"{mismatch}, or run: `controlplane app db export` and `destroy`, create the other version, and run "
                + "`import`";
    }

    public string? SizeProblemOf(JsonObject claim)
    {
        var size = claim.Text("spec", "resources", "requests", "storage");
        return Spec.Size is { } wanted && Quantity.Parse(wanted) < Quantity.Parse(size)
            ? $"size is {wanted}, but its claim has {size} and cannot shrink" : null;
    }

    /// <param name="claim">The stored claim, which records how the database was created.</param>
    public DatabaseObjects On(JsonObject claim) => this with
    {
        PredatesRoles = claim.At("metadata", "annotations", DatabaseAnnotations.Scripts) is null,
        IsSuperuserByDefault = claim.Text("metadata", "annotations", DatabaseAnnotations.Superuser) != "false",
    };

    /// <param name="extra">Null for the main database.</param>
    public string UrlOf(string password, string? extra = null)
    {
        if (Engine == DatabaseEngine.Redis) return $"redis://default:{password}@{Host}:{Engine.Port}/0";

        // With any other mode, node-postgres would reject the self-signed certificate.
        var database = extra is null ? "app" : $"app_{extra}";
        return $"{Spec.Scheme ?? "postgresql"}://app:{password}@{Host}:{Engine.Port}/{database}?sslmode=disable";
    }

    /// <summary>Returns the objects of a first deploy, without the Secret.</summary>
    public IEnumerable<JsonObject> NewObjects()
    {
        var set = StatefulSetOf(null);
        var service = NewService();
        List<JsonObject> objects = [NewClaim(), NewPolicy(), service, set];
        if (!IsReplicated) return objects;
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
        claim.Metadata().ObjectOrNew("annotations")[DatabaseAnnotations.Scripts] = $"{Engine.Revision}";
        var spec = claim.ObjectOrNew("spec");
        spec.SetTexts("accessModes", ["ReadWriteOnce"]);
        spec.ObjectOrNew("resources").ObjectOrNew("requests")["storage"] = Spec.Size ?? Engine.DefaultSize;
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
            ["image"] = Image,
            ["cpu"] = SpellLike(old.Text("cpu"), Spec.Cpu ?? DefaultCpu),
            ["memory"] = SpellLike(old.Text("memory"), Spec.Memory ?? ""),
        };
        annotations[SettingsAnnotation] = wanted.ToJsonString();

        var pod = template.ObjectOrNew("spec");
        var container = DatabaseTemplate.ContainerOf(set, Engine);
        bool HasChanged(string key) => wanted.Text(key) != old.TextOrNull(key);
        if (HasChanged("version"))
        {
            ContainerEdits.SetItem(container, "env", "MAJOR_VERSION", "value", $"{Version}");
            ContainerEdits.SetItem(
                pod, "volumes", "data", "persistentVolumeClaim", new JsonObject { ["claimName"] = Claim });
        }

        if (HasChanged("image")) container["image"] = Image;
        if (HasChanged("cpu")) ContainerEdits.SetCpu(container, Spec.Cpu ?? DefaultCpu);
        if (HasChanged("memory")) ContainerEdits.SetMemory(container, Spec.Memory ?? DefaultMemoryRequest, Spec.Memory);
        DatabaseTemplate.SetVariable(container, "APP_ROLE", IsSuperuser ? "" : "nosuperuser");
        DatabaseTemplate.SetVariable(container, "EXTENSIONS", string.Join(' ', Spec.Extensions));
        var extra = Extra.Distinct().Select(name => $"app_{name}");
        DatabaseTemplate.SetVariable(container, "EXTRA_DATABASES", string.Join(' ', extra));
        DatabaseTemplate.SetVariable(container, PostgresParameters.Variable, PostgresParameters.Declared(Spec));

        // Scripts without a revision cannot archive, but a restart replaces them.
        var canArchive = annotations.ContainsKey(DatabaseAnnotations.Scripts) || !JsonNode.DeepEquals(before, template);
        if (Engine == DatabaseEngine.Postgres && !PredatesRoles && canArchive)
        {
            var script = BackupSchedule is null ? "" : DatabaseEngine.Archive;
            DatabaseTemplate.SetVariable(container, DatabaseEngine.ArchiveVariable, script);
        }

        // New scripts and defaults alone are no reason to restart a database.
        if (JsonNode.DeepEquals(before, template)) return set;
        DatabaseTemplate.Update(set, Engine);
        var derived = Engine == DatabaseEngine.Postgres ? PostgresParameters.Derived(Spec) : "";
        DatabaseTemplate.SetVariable(container, "DERIVED_PARAMETERS", derived);
        return set;
    }

    public JsonObject NewObject(ResourceDescriptor resource, string name) =>
        NewObject(resource.Kind.ApiVersion, resource.Kind.Kind, name);

    /// <summary>Whether a StatefulSet was last written for the declared image.</summary>
    public bool HasImage(JsonObject set) => DeclaredImageOf(set) == Image;

    public static string? DeclaredImageOf(JsonObject set)
    {
        var applied = set.TextOrNull("spec", "template", "metadata", "annotations", SettingsAnnotation);
        return JsonNode.Parse(applied ?? "{}").TextOrNull("image");
    }

    // The API server turns 0.5 into 500m, which must not count as a change.
    private static string SpellLike(string old, string wanted) =>
        Quantity.TryParse(old, out var first) && Quantity.TryParse(wanted, out var second) && first == second
            ? old : wanted;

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
        ContainerEdits.SetItem(container, "env", Engine.PasswordVariable, "valueFrom", password);
        if (Engine != DatabaseEngine.Postgres) return container;

        // The Secret outlasts `app db destroy`, and one of release 0.4 has no certificate.
        var tls = new JsonObject { ["name"] = Name, ["key"] = TlsKey, ["optional"] = true };
        ContainerEdits.SetItem(container, "env", "TLS_PEM", "valueFrom", new JsonObject { ["secretKeyRef"] = tls });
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
