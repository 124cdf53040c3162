using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>
/// Changes PostgreSQL's parameters without a restart (ADR 244). The template gets them first, under the strategy
/// <c>OnDelete</c>. Then the server reloads them, and its pod gets the label of the new revision.
/// </summary>
internal static class ReloadSteps
{
    // On the StatefulSet: the generation whose template differs from the pod only in parameters.
    private const string ReloadAnnotation = "controlplane.dev/database-reload";

    private const string RevisionLabel = "controller-revision-hash";

    /// <param name="restart">Changes the template with a restart.</param>
    /// <returns>Null if the change needs a restart, whatever the server reports.</returns>
    public static OperationStep? Begin(DatabaseWorld world, string member, JsonObject wanted, OperationStep restart)
    {
        if (world.Database.Engine != DatabaseEngine.Postgres || !world.IsReady(member)) return null;
        var stored = world.SetOf(member)!;
        if (!JsonNode.DeepEquals(WithoutParameters(stored), WithoutParameters(wanted))) return null;
        if (stored.Text("spec", "updateStrategy", "type") == "OnDelete") return null;
        var container = MemberTemplate.ContainerOf(wanted);
        var names = PostgresParameters.ChangedNames(MemberTemplate.ContainerOf(stored), container);

        // A reload accepts a library that is missing, and every new session then fails.
        if (names.Exists(name => name.EndsWith("_libraries", StringComparison.Ordinal))) return null;
        var set = wanted.Copy();
        SetStrategy(set, "OnDelete");
        set.Annotate(ReloadAnnotation, $"{stored.Number("metadata", "generation") + 1}");
        var update = new Write(Verb.Update, StatefulSet.Resource, set)
        {
            Note = $"reloading {string.Join(", ", names)} without a restart",
        };
        var command = DatabaseEngine.CommandOf(
            DatabaseMemberScripts.CanReload, PostgresParameters.LinesIn(container), string.Join(' ', names));
        return new Exec(world.PodOf(member)!, command, update, restart) { IsQuick = true };
    }

    /// <summary>Also for an operation that is forgotten. A pod that cannot reload is replaced.</summary>
    public static OperationStep? Finish(DatabaseWorld world) =>
        DatabaseMembers.All.FirstStep(member => Finish(world, member));

    private static OperationStep? Finish(DatabaseWorld world, string member)
    {
        var stored = world.SetOf(member);
        if (stored.Annotation(ReloadAnnotation) is not { } generation) return null;
        if (world.AwaitObserved(member) is { } wait) return wait;
        var resume = Edit(StatefulSet.Resource, stored, set =>
        {
            SetStrategy(set, "RollingUpdate");
            set.Annotate(ReloadAnnotation, null);
        })!;
        var hasOtherChanges = generation != $"{stored.Number("metadata", "generation")}";
        if (hasOtherChanges || !world.IsUp(member) || world.IsCurrent(member)) return resume;

        var pod = world.Snapshot.Find(Pod.Resource, world.PodNameOf(member));
        var revision = stored.Text("status", "updateRevision");
        var relabel = Edit(Pod.Resource, pod, one => one.Metadata().ObjectOrNew("labels")[RevisionLabel] = revision)!;
        var lines = PostgresParameters.LinesIn(MemberTemplate.ContainerOf(stored!));
        var command = DatabaseEngine.CommandOf(DatabaseMemberScripts.Reload, lines);
        var restart = resume with { Note = $"restarting pod/{world.PodNameOf(member)}, whose reload has failed" };
        return new Exec(world.PodOf(member)!, command, relabel, restart) { IsQuick = true };
    }

    private static void SetStrategy(JsonObject set, string type) =>
        set["spec"]!["updateStrategy"] = new JsonObject { ["type"] = type };

    private static JsonNode WithoutParameters(JsonObject set)
    {
        var copy = set.Copy();
        DatabaseTemplate.SetVariable(MemberTemplate.ContainerOf(copy), PostgresParameters.Variable, "");
        return copy["spec"]!;
    }
}
