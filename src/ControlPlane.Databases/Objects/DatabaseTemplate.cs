using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Databases.Objects;

/// <summary>Writes an engine's scripts into the pod template of its StatefulSet. Pure.</summary>
internal static class DatabaseTemplate
{
    /// <summary>The scripts of a later release are not outdated.</summary>
    public static bool IsOutdated(JsonObject set)
    {
        var text = set.Text("spec", "template", "metadata", "annotations", DatabaseAnnotations.Scripts);
        var isRedis = set.Text("metadata", "labels", AppLabels.Database) == DatabaseEngine.Redis.Name;
        var engine = isRedis ? DatabaseEngine.Redis : DatabaseEngine.Postgres;
        return !int.TryParse(text, out var revision) || revision < engine.Revision;
    }

    public static JsonObject ContainerOf(JsonObject set, DatabaseEngine engine)
    {
        var containers = set.Items("spec", "template", "spec", "containers").ToList();
        return containers.Find(one => one.Text("name") == engine.Name) ?? containers[0];
    }

    public static string? ReplicaProblemOf(JsonObject set) => set.Number("spec", "replicas") is not 1 and var replicas
        ? $"it has {replicas} replicas; run `kubectl scale statefulset {set.Text("metadata", "name")} --replicas 1`"
        : null;

    public static string ClaimOf(JsonObject set) => set.Items("spec", "template", "spec", "volumes")
        .FirstOrDefault(one => one.Text("name") == "data").Text("persistentVolumeClaim", "claimName");

    /// <param name="value">Empty to remove the variable.</param>
    public static void SetVariable(JsonObject container, string name, string value) =>
        ContainerEdits.SetItem(container, "env", name, "value", value == "" ? null : value);

    /// <summary>Replaces outdated scripts, also those that a user has edited.</summary>
    public static void Update(JsonObject set, DatabaseEngine engine)
    {
        if (!IsOutdated(set)) return;
        var annotations = set.Object("spec", "template")!.Metadata().ObjectOrNew("annotations");
        annotations[DatabaseAnnotations.Scripts] = $"{engine.Revision}";
        var container = ContainerOf(set, engine);
        var isMember = MemberTemplate.IsMember(set);
        SetCommand(container, isMember ? DatabaseMemberScripts.Start : engine.Start);
        var probe = container.ObjectOrNew(isMember ? "readinessProbe" : "startupProbe");
        SetCommand(probe.ObjectOrNew("exec"), isMember ? DatabaseMemberScripts.Probe : engine.Probe);
        if ((isMember ? DatabaseMemberScripts.PreStop : engine.PreStop) is { } preStop)
        {
            SetCommand(container.ObjectOrNew("lifecycle").ObjectOrNew("preStop").ObjectOrNew("exec"), preStop);
        }

        foreach (var (name, value) in engine.Environment) SetVariable(container, name, value);
        SetVariable(container, "CONTROLPLANE_BACKUP_HOOK", DatabaseEngine.WithPrelude(engine.Backup));
        SetVariable(container, "CONTROLPLANE_BACKUP_CLEANUP", DatabaseEngine.WithPrelude(DatabaseEngine.BackupCleanup));
        SetVariable(container, "CONTROLPLANE_BACKUP_DIR", DatabaseEngine.SnapshotDirectory);
        SetVariable(container, "RETENTION_MINUTES", $"{PreviousClaim.RetentionDays * 24 * 60}");
        if (engine != DatabaseEngine.Redis) return;
        var limit = JsonNode.Parse("""{"resourceFieldRef": {"resource": "limits.memory", "divisor": "1Mi"}}""");
        ContainerEdits.SetItem(container, "env", "MEMORY_LIMIT_MIB", "valueFrom", limit);
    }

    private static void SetCommand(JsonObject owner, string script) =>
        owner.SetTexts("command", DatabaseEngine.CommandOf(script));
}
