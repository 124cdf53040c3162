using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Control;

/// <summary>An owner's children of one kind that a plan both creates and prunes, as when a child is renamed.</summary>
/// <remarks>
/// A plug-in renames its Service from <c>web</c> to <c>site</c>, and both have the node port 30080. Plans create before
/// they prune, so <c>site</c> would be rejected forever. Its create step therefore carries Old = [web] and
/// New = [site], from which the executor determines that <c>web</c> may be deleted first.
/// </remarks>
/// <param name="Old">The children to prune, which may go first if they hold what a new one needs.</param>
/// <param name="New">The documents to create.</param>
internal sealed record Succession(IReadOnlyList<ResourceObject> Old, IReadOnlyList<JsonObject> New)
{
    /// <summary>Returns an owner's writes, with the succession attached to each create that has one.</summary>
    /// <param name="pruned">The deletions of the children that are no longer declared.</param>
    public static IEnumerable<PlanStep> Attach(
        IReadOnlyList<PlanStep> writes, IReadOnlyList<PlanStep> pruned, PlanStep.Own owner, IKnownObjects known)
    {
        var successions = new Dictionary<ResourceDescriptor, Succession>();
        foreach (var creates in writes.OfType<PlanStep.Create>().GroupBy(create => create.Resource))
        {
            var kind = creates.Key;
            var deletions = pruned.OfType<PlanStep.Delete>().Where(delete => delete.Key.Resource == kind);
            var old = deletions.Select(delete => known.Find(delete.Key)).OfType<ResourceObject>().ToList();
            if (old.Count == 0 || !IsDisposable(kind)) continue;

            // A terminating child may be about to free what is needed.
            var siblings = known.ControlledBy(owner.Reference).Where(child => child.Resource == kind);
            if (siblings.Any(IsTerminating)) continue;
            successions[kind] = new Succession(old, [.. creates.Select(create => create.Document)]);
        }

        return writes.Select(step => step is PlanStep.Create create
            ? create with { Succession = successions.GetValueOrDefault(create.Resource) }
            : step);
    }

    private static bool IsTerminating(ResourceObject child) => child.ToDocument().Metadata().Has("deletionTimestamp");

    // Nothing is known about a custom kind, so it may hold data.
    private static bool IsDisposable(ResourceDescriptor resource)
    {
        var isOfKubernetes = resource.Custom is null && resource.Group != "controlplane.dev"
            && SchemaCatalog.BuiltIn.NameOf(resource.Kind) is not null;
        var holdsData = resource.Kind.Kind is "PersistentVolumeClaim" or "ResourceClaim" or "Secret" or "StatefulSet";
        return isOfKubernetes && !holdsData;
    }
}
