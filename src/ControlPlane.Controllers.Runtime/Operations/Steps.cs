using System.Text.Json.Nodes;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;

namespace ControlPlane.Controllers.Runtime.Operations;

/// <summary>The building blocks of all planners. A method returns null if there is nothing left to do.</summary>
internal static class Steps
{
    public static OperationStep? FirstStep<T>(this IEnumerable<T> items, Func<T, OperationStep?> plan) =>
        items.Select(plan).FirstOrDefault(step => step is not null);

    public static OperationStep All(params IEnumerable<OperationStep?> steps) =>
        new Batch([.. steps.OfType<OperationStep>()]);

    public static OperationStep Create(ResourceDescriptor resource, JsonObject document) =>
        new Write(Verb.Create, resource, document);

    /// <param name="stored">May be null.</param>
    public static OperationStep? Edit(ResourceDescriptor resource, JsonObject? stored, Action<JsonObject> change)
    {
        if (stored?.Copy() is not { } wanted) return null;
        change(wanted);
        return JsonNode.DeepEquals(stored, wanted) ? null : new Write(Verb.Update, resource, wanted);
    }

    public static OperationStep? Delete(ResourceDescriptor resource, JsonObject? stored) =>
        stored is null || stored.IsTerminating() ? null : new Write(Verb.Delete, resource, stored);

    /// <summary>Gives a document an owner, in place of any other of that kind.</summary>
    /// <param name="document">Modified and returned.</param>
    public static JsonObject WithOwner(JsonObject document, ResourceDescriptor resource, ObjectMeta owner)
    {
        if (document.IsOwnedBy(owner.Uid)) return document;
        var kind = resource.Kind;
        var owners = (document.Metadata()["ownerReferences"] ??= new JsonArray()).AsArray();
        owners.RemoveAll(one => one.Text("kind") == kind.Kind && one.Text("apiVersion") == kind.ApiVersion);
        owners.Add((JsonNode)new JsonObject
        {
            ["apiVersion"] = kind.ApiVersion,
            ["kind"] = kind.Kind,
            ["name"] = owner.Name,
            ["uid"] = owner.Uid,
            ["blockOwnerDeletion"] = true,
        });
        return document;
    }
}
