using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Databases.Objects;

/// <summary>Turns the StatefulSet of a single PostgreSQL into that of a member, and back (ADR 220). Pure.</summary>
internal static class MemberTemplate
{
    /// <summary>Has a new value after each restore or conversion. It also names the chain of the WAL archive.</summary>
    public const string HistoryVariable = "HISTORY_ID";

    public static bool IsMember(JsonObject? set) =>
        set.At("spec", "template", "metadata", "labels", DatabaseMembers.MemberLabel) is not null;

    public static string HistoryOf(JsonObject set) =>
        ContainerOf(set).Items("env").FirstOrDefault(one => one.Text("name") == HistoryVariable).Text("value");

    public static JsonObject ContainerOf(JsonObject set) => DatabaseTemplate.ContainerOf(set, DatabaseEngine.Postgres);

    /// <param name="set">Modified and returned.</param>
    public static JsonObject ToFirst(JsonObject set, MemberObjects objects, string history)
    {
        var container = ContainerOf(set);
        DatabaseTemplate.SetVariable(container, HistoryVariable, history);
        if (IsMember(set)) return set;

        var template = set.Object("spec", "template")!;
        SetMember(set, DatabaseMembers.First);
        template.Metadata().ObjectOrNew("labels")[DatabaseMembers.ScopeLabel] = objects.Name;
        var pod = template.ObjectOrNew("spec");
        pod["serviceAccountName"] = objects.SharedName;
        pod["automountServiceAccountToken"] = true;
        KeepAwayFrom(pod, new JsonObject { [DatabaseMembers.ScopeLabel] = objects.Name });
        DatabaseTemplate.SetVariable(container, "SCOPE", objects.Name);
        foreach (var (name, source) in SourcesOf(objects))
        {
            ContainerEdits.SetItem(container, "env", name, "valueFrom", source);
        }

        var liveness = new JsonObject { ["path"] = "/liveness", ["port"] = MemberObjects.ApiPort };
        container.ObjectOrNew("startupProbe").Remove("exec");
        container["startupProbe"]!["httpGet"] = liveness.DeepClone();

        // A frozen Patroni cannot demote its server, and does not react to SIGTERM.
        container["livenessProbe"] = JsonNode.Parse(
            """{"periodSeconds": 5, "timeoutSeconds": 5, "failureThreshold": 3, "terminationGracePeriodSeconds": 2}""");
        container["livenessProbe"]!["httpGet"] = liveness;

        // A standby stays ready for longer than a failover takes, so that only its label has to change.
        container["readinessProbe"] =
            JsonNode.Parse("""{"periodSeconds": 3, "timeoutSeconds": 10, "failureThreshold": 15}""");
        return WithNewScripts(set);
    }

    /// <param name="set">The first member's. Modified and returned.</param>
    public static JsonObject ToSingle(JsonObject set, MemberObjects objects)
    {
        if (!IsMember(set)) return set;
        var template = set.Object("spec", "template")!;
        set.Object("metadata", "labels")!.Remove(DatabaseMembers.MemberLabel);
        template.Object("metadata", "labels")!.Remove(DatabaseMembers.MemberLabel);
        template.Object("metadata", "labels")!.Remove(DatabaseMembers.ScopeLabel);
        var pod = template.ObjectOrNew("spec");
        pod.Remove("serviceAccountName");
        pod.Remove("serviceAccount");
        pod["automountServiceAccountToken"] = false;
        AntiAffinityOf(pod).RemoveAll(
            term => term.At("labelSelector", "matchLabels", DatabaseMembers.ScopeLabel) is not null);
        var container = ContainerOf(set);
        foreach (var name in SourcesOf(objects).Keys.Append("SCOPE").Append(HistoryVariable))
        {
            DatabaseTemplate.SetVariable(container, name, "");
        }

        container.ObjectOrNew("startupProbe").Remove("httpGet");
        container.Remove("livenessProbe");
        container.Remove("readinessProbe");
        return WithNewScripts(set);
    }

    /// <summary>Returns the StatefulSet of a member, with another one's template.</summary>
    public static JsonObject CopyFor(string member, JsonObject other, MemberObjects objects)
    {
        var set = objects.NewObject(StatefulSet.Resource, objects.SetOf(member));
        set["spec"] = other["spec"]!.DeepClone();
        set["spec"]!["replicas"] = 1;

        // The first member's selector is immutable, and must also match a single instance.
        var selector = set.Object("spec", "selector", "matchLabels")!;
        if (member == DatabaseMembers.First) selector.Remove(DatabaseMembers.MemberLabel);
        else selector[DatabaseMembers.MemberLabel] = member;
        SetMember(set, member);
        var claim = new JsonObject { ["claimName"] = objects.ClaimOf(member) };
        ContainerEdits.SetItem(
            set.Object("spec", "template", "spec")!, "volumes", "data", "persistentVolumeClaim", claim);
        return set;
    }

    /// <summary>Keeps a pod off the nodes of the pods with these labels.</summary>
    public static void KeepAwayFrom(JsonObject podSpec, JsonObject labels) =>
        AntiAffinityOf(podSpec).Add((JsonNode)new JsonObject
        {
            ["topologyKey"] = "kubernetes.io/hostname",
            ["labelSelector"] = new JsonObject { ["matchLabels"] = labels },
        });

    private static JsonArray AntiAffinityOf(JsonObject podSpec)
    {
        var rules = podSpec.ObjectOrNew("affinity").ObjectOrNew("podAntiAffinity");
        return (rules["requiredDuringSchedulingIgnoredDuringExecution"] ??= new JsonArray()).AsArray();
    }

    private static void SetMember(JsonObject set, string member)
    {
        set.Metadata().ObjectOrNew("labels")[DatabaseMembers.MemberLabel] = member;
        set.Object("spec", "template", "metadata", "labels")![DatabaseMembers.MemberLabel] = member;
    }

    private static JsonObject WithNewScripts(JsonObject set)
    {
        set.Object("spec", "template", "metadata", "annotations")?.Remove(DatabaseAnnotations.Scripts);
        DatabaseTemplate.Update(set, DatabaseEngine.Postgres);
        return set;
    }

    private static Dictionary<string, JsonObject> SourcesOf(MemberObjects objects)
    {
        var seed = KeyOf("configMapKeyRef", objects.ConfigName, MemberObjects.SeedKey);
        seed["configMapKeyRef"]!["optional"] = true;
        return new()
        {
            ["POD_NAME"] = FieldOf("metadata.name"),
            ["POD_NAMESPACE"] = FieldOf("metadata.namespace"),
            ["POD_IP"] = FieldOf("status.podIP"),
            ["API_PASSWORD"] = KeyOf("secretKeyRef", objects.SharedName, MemberObjects.ApiKey),
            ["MEMBER_PASSWORD"] = KeyOf("secretKeyRef", objects.SharedName, MemberObjects.ReplicationKey),
            ["SEED_ID"] = seed,
        };

        static JsonObject FieldOf(string path) => new() { ["fieldRef"] = new JsonObject { ["fieldPath"] = path } };

        static JsonObject KeyOf(string kind, string name, string key) =>
            new() { [kind] = new JsonObject { ["name"] = name, ["key"] = key } };
    }
}
