using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>One version of an app, and the objects that run it. Pure.</summary>
/// <param name="Image">Pinned by digest, so that <c>rollout undo</c> returns to the same files.</param>
/// <param name="Processes">Shell commands by process name, or <see cref="EntryPoint"/>.</param>
/// <param name="Port">The value of <c>$PORT</c>, or 0 to let the scheduler choose a host port.</param>
internal sealed partial record AppVersion(
    string Name, string Namespace, string Image, IReadOnlyDictionary<string, string> Processes, int Port)
{
    public const string AppLabel = AppLabels.App, ProcessLabel = AppLabels.Process;

    /// <summary>The command of a process that runs the image's own entry point, without a shell.</summary>
    public const string EntryPoint = "";

    /// <summary>The pod annotation that holds <see cref="VersionOf"/>.</summary>
    public const string VersionAnnotation = "controlplane.dev/app-version";

    /// <summary>The template annotation of <c>kubectl rollout restart</c>.</summary>
    public const string RestartAnnotation = "kubectl.kubernetes.io/restartedAt";

    /// <summary>Followed by a flag's name, the Deployment annotation that stores the flag's last value.</summary>
    public const string FlagAnnotationPrefix = "controlplane.dev/deploy-";

    // On the template, so that it is reverted with it.
    private const string SettingsAnnotation = "controlplane.dev/app-settings";

    private const string PortName = StartupRequest.PortName;

    /// <summary>The flags that the next deploy defaults to, by annotation.</summary>
    public IReadOnlyDictionary<string, string> Flags { get; init; } = new Dictionary<string, string>();

    /// <summary>The host of the first rule, or null to keep that of an existing Ingress.</summary>
    public string? Host { get; init; }

    /// <summary>If not empty, replaces all hosts of the Ingress.</summary>
    public IReadOnlyList<string> Hosts { get; init; } = [];

    public AppSettings Settings { get; init; } = AppSettings.Empty;

    /// <summary>The immutable copy of the config, or null before it is made.</summary>
    public string? ConfigSecret { get; init; }

    /// <summary>The UID that owns <c>/app</c> and runs the processes, or null to leave it to the image.</summary>
    public long? UserId { get; init; }

    /// <summary>Whether its image predates recipes and users: it was not built, and runs as root.</summary>
    public bool IsAdopted { get; init; }

    /// <summary>Whether it was released with service links, and with workers that overlap.</summary>
    public bool HasLegacyDefaults { get; init; }

    /// <summary>What the existing Deployments get with this version. Not stored.</summary>
    public MissingDefaults Missing { get; init; }

    /// <summary>The host that checks of <c>web</c> ask for, or null for no check. Not stored.</summary>
    public string? CheckedHost { get; init; }

    /// <summary>The names of the claims that its processes mount.</summary>
    public IEnumerable<string> Claims => AppVolume.AllOf(this).Select(volume => volume.Claim);

    /// <summary>Whether a new Service gets no cluster IP, which a rootless node could not serve.</summary>
    public bool IsHeadless { get; init; }

    public bool HasWeb => Processes.ContainsKey(Procfile.Web);

    public IEnumerable<string> LongRunning => Processes.Keys.Where(process => process != Procfile.Release);

    /// <summary>Applies <c>--host</c>: one replaces the first host, and several replace all.</summary>
    public AppVersion WithHosts(IReadOnlyList<string> given) => given switch
    {
        [] => this,
        [var only] => this with { Host = only, Hosts = [] },
        _ => this with { Host = null, Hosts = given },
    };

    public string NameOf(string process) => $"{Name}-{process}";

    public static string SnapshotPrefix(string app) => AppRules.ConfigPrefixOf(app);

    /// <summary>Returns the <see cref="VersionOf"/> in a Deployment's template.</summary>
    public static string VersionIn(JsonObject deployment) =>
        deployment.Text("spec", "template", "metadata", "annotations", VersionAnnotation);

    public static List<string> HostsOf(JsonObject? ingress) =>
        [.. ingress.Items("spec", "rules").Select(rule => rule.Text("host")).Where(host => host != "").Distinct()];

    public static UserException NoDeployment(string name) =>
        new($"deployment/{name} does not exist; deploy the app again");

    public static JsonObject Scale(JsonObject? deployment, string name, long replicas)
    {
        if (deployment is null) throw NoDeployment(name);
        deployment.ObjectOrNew("spec")["replicas"] = replicas;
        return deployment;
    }

    /// <summary>Hashes all that a process runs with. It identifies the pods of this version.</summary>
    public string VersionOf(string process)
    {
        var settings = Settings.Of(process).Document?.ToJsonString();
        var content = $"{Image}\n{Port}\n{Processes[process]}\n{ConfigSecret}\n{settings}";
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(content)), 0, 6);
    }

    /// <summary>Returns the objects of a first deploy.</summary>
    public IEnumerable<JsonObject> NewObjects(TimeSpan timeout)
    {
        foreach (var part in AppDatabase.AllOf(this).SelectMany(database => database.NewObjects())) yield return part;
        foreach (var schedule in AppSchedules.NewObjects(this)) yield return schedule;
        if (Processes.ContainsKey(Procfile.Release)) yield return ReleaseJob(timeout);
        var withHost = this with { CheckedHost = HostsOf(IngressOf(null))[0] };
        foreach (var process in LongRunning) yield return withHost.DeploymentOf(process, null);
        if (!HasWeb) yield break;
        yield return ServiceOf(null);
        yield return IngressOf(null);
    }

    /// <summary>Returns how a process will use its volumes while it replaces the pods of a Deployment.</summary>
    /// <param name="running">Null if the process is new.</param>
    public VolumeUse VolumeUseOf(string process, JsonObject? running)
    {
        var settings = Settings.Of(process);
        if (settings.Volumes.Count == 0) return VolumeUse.None;
        if (process != Procfile.Web) return VolumeUse.Exclusive;
        if (running is null) return settings.Replicas > 1 ? VolumeUse.Shared : VolumeUse.Exclusive;
        var old = AppliedSettingsOf(running);
        var isScaledDown = settings.Replicas != old.Replicas && settings.Replicas < 2;
        var isShared = running.Number("spec", "replicas") > 1 && !ClaimsOf(settings).Except(ClaimsOf(old)).Any();
        return isShared && !isScaledDown ? VolumeUse.Shared : VolumeUse.Exclusive;

        IEnumerable<string> ClaimsOf(ProcessSettings one) => one.Volumes.Select(own => AppVolume.ClaimOf(Name, own));
    }

    public JsonObject ReleaseJob(TimeSpan timeout)
    {
        var template = NewTemplate(Procfile.Release);
        template["spec"]!["restartPolicy"] = "Never";
        SetVersion(template, Procfile.Release);

        // A pod's deadline counts from its start, and a Job's from its creation.
        var timeoutSeconds = (long)Math.Ceiling(timeout.TotalSeconds);
        var chosen = Settings.Of(Procfile.Release).TimeoutSeconds;
        var runSeconds = chosen ?? Math.Clamp(timeoutSeconds, SettingDefaults.MigrationSeconds, int.MaxValue);
        template["spec"]!["activeDeadlineSeconds"] = runSeconds;
        if (chosen is null) DefaultDeadline.Mark(template);
        return NewObject("batch/v1", "Job", NameOf(Procfile.Release), Procfile.Release, new()
        {
            // A failed migration needs a person, not a retry.
            ["backoffLimit"] = 0,
            ["activeDeadlineSeconds"] = timeoutSeconds + runSeconds,
            ["template"] = template,
        });
    }

    /// <param name="existing">Modified and returned. Unchanged settings do not overwrite a user's edits.</param>
    public JsonObject DeploymentOf(string process, JsonObject? existing)
    {
        var deployment = existing ?? NewObject("apps/v1", "Deployment", NameOf(process), process, new()
        {
            ["selector"] = new JsonObject { ["matchLabels"] = LabelsOf(process) },
            ["strategy"] = RolloutOrder.Overlapping(),

            // Without a probe, surviving for a moment is the only sign of health.
            ["minReadySeconds"] = process == Procfile.Web ? 1 : 3,
            ["template"] = NewTemplate(process),
        });
        var annotations = deployment.Metadata().ObjectOrNew("annotations");
        foreach (var (key, value) in Flags) annotations[key] = value;
        if (existing is null) annotations["controlplane.dev/rollback-on-failure"] = "true";
        if (process != Procfile.Web && (existing is null || Missing.StopFirst))
        {
            annotations[StopFirst.Annotation] ??= "true";
        }

        RolloutOrder.SetStrategy(deployment, VolumeUseOf(process, existing));
        var old = AppliedSettingsOf(existing);

        // Applied only when the setting changes, so that `app scale` outlasts a deploy.
        if (Settings.Of(process).Replicas is { } replicas && replicas != old.Replicas)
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
        if (Host is not null && !HostsOf(ingress).Contains(Host)) rules[0]!["host"] = Host;
        if (Hosts.Count == 0) return ingress;

        // A host keeps its rules, which a user may have edited or added. A new host gets a copy of the first.
        var wanted = Hosts.Distinct().SelectMany(host => rules.Items().Where(one => one.Text("host") == host)
            .DefaultIfEmpty(rules[0]!.AsObject()), (host, rule) =>
        {
            var copy = rule.DeepClone();
            copy["host"] = host;
            return copy;
        });
        var hostless = rules.Items().Skip(1).Where(one => one.Text("host") == "").Select(one => one.DeepClone());
        ingress["spec"]!["rules"] = new JsonArray([.. wanted, .. hostless]);
        return ingress;
    }

    private JsonObject LabelsOf(string process) => new() { [AppLabel] = Name, [ProcessLabel] = process };

    private JsonObject NewObject(string apiVersion, string kind, string name, string process, JsonObject spec) => new()
    {
        ["apiVersion"] = apiVersion,
        ["kind"] = kind,
        ["metadata"] = new JsonObject { ["name"] = name, ["namespace"] = Namespace, ["labels"] = LabelsOf(process) },
        ["spec"] = spec,
    };
}
