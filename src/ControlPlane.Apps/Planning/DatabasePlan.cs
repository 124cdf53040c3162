using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Versions;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Apps.Planning;

/// <summary>What a deploy changes in one of the app's own databases.</summary>
/// <param name="Database">With the settings that it has after the deploy.</param>
/// <param name="Server">Null if it has none yet.</param>
internal sealed record DatabasePlan(
    DatabaseObjects Database, DatabaseEdit Edit, DatabaseServer? Server, JsonObject? Claim)
{
    /// <summary>Whether the deploy leaves the DatabaseServer's settings as they are.</summary>
    public bool KeepsSpec => Server is not null && Edit.IsEmpty && DatabaseEdit.AreEqual(Server.Spec, Database.Spec);

    /// <summary>Null unless the deploy changes nothing, and settings that it lacks have failed.</summary>
    public string? FailureOfOthersEdit =>
        KeepsSpec && !DatabaseEdit.AreEqual(Database.Spec, Edit.Wanted) ? Server!.Status.SettingsFailure : null;

    /// <summary>A user who has added the replicas to the object has also chosen their image.</summary>
    public bool NeedsMemberImage => Database.IsReplicated && FailureOfOthersEdit is null
        && (Edit.Wanted.Replicas == Database.Spec.Replicas
            || Server?.Spec.Image != Database.Spec.Image || Server?.Spec.Replicas != Database.Spec.Replicas);

    public static DatabasePlan Of(AppWorld world, AppDatabase declared)
    {
        var claim = world.FindOwn(PersistentVolumeClaim.Resource, declared.Claim);
        var server = world.Snapshot.Find<DatabaseServer>(declared.Name);
        var former = AppDatabase.Find((world.Current ?? world.Inherited)?.Version, declared.Engine);
        var released = former is { IsExternal: false } ? former.On(claim) : null;
        var wanted = declared.On(claim);
        var edit = new DatabaseEdit(released?.Spec, wanted.Spec) { IsUnverified = world.Current is null };
        return new(wanted with { Spec = edit.ApplyTo(server).Spec }, edit, server, claim);
    }

    public static JsonObject ToJson(DatabaseServerSpec spec) =>
        JsonSerializer.SerializeToNode(new() { Spec = spec }, DatabaseServer.TypeInfo).Object("spec")!.Copy();

    /// <summary>Returns the DatabaseServer with the changes, and a request with the operation's ID.</summary>
    public JsonObject ToDocument(AppWorld world)
    {
        var (spec, undo) = Edit.ApplyTo(Server);
        var built = NeedsMemberImage ? world.Operation.Spec!.PatroniImage : null;
        spec = spec with { PatroniImage = built ?? spec.PatroniImage };
        var document = world.Snapshot.Find(DatabaseServer.Resource, Database.Name)?.Copy()
            ?? Database.NewObject(DatabaseServer.Resource, Database.Name);
        var request = new DatabaseRequest { Action = DatabaseAction.Apply, Token = world.Operation.Id };
        document["spec"] = ToJson(spec with { Request = request });
        document.Annotate(DatabaseEdit.UndoAnnotation, undo);
        return document;
    }
}
