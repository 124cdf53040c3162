using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ControllerRevisions;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Deployments;
using ControlPlane.Controllers.Ownership;

namespace ControlPlane.Controllers.ControllerRevisions;

/// <summary>
/// Maintains a ControllerRevision for each template that an owner has had, for <c>kubectl rollout history</c> and
/// <c>kubectl rollout undo</c>.
/// </summary>
internal static class TemplateHistory
{
    /// <summary>The label that identifies the template of a pod or revision.</summary>
    public const string HashLabel = "controller-revision-hash";

    private const int KeptDefault = 10;

    private static readonly ConditionalWeakTable<ControllerRevision, PodTemplate> Parsed = [];

    /// <summary>
    /// Plans the writes that make the current template the newest revision, and prunes old revisions. Revisions are
    /// matched by content. Orphans that match the selector are adopted.
    /// </summary>
    /// <param name="isInUse">Returns whether a pod still uses the revision. Such revisions are never pruned.</param>
    /// <param name="keptCount">The number of old revisions to retain. Defaults to 10.</param>
    /// <param name="id">The revision of the current template.</param>
    /// <returns>False if the owner is terminating or the revision cannot be written. No pod may then use it.</returns>
    public static bool TrySync<T>(Plan plan, World world, T owner, LabelSelectorSpec? selector,
        PodTemplate template, Func<RevisionId, bool> isInUse, int? keptCount, out RevisionId id)
        where T : class, IResource<T>
    {
        var mayWrite = ControllerRefs.TryClaim<T, ControllerRevision>(
            plan, world, owner, selector, _ => true, out var claimed);
        var revisions = claimed.OrderBy(revision => revision.Revision).ToList();
        var current = revisions.FindLast(revision => Templates.AreEqual(TemplateOf(revision), template));
        id = current is null ? UnusedId(world, owner, template) : IdOf(current);
        if (!mayWrite) return false;
        var hash = id.Hash;
        var newest = revisions.Count == 0 ? 0 : revisions[^1].Revision;
        if (current is null)
        {
            var isCreated = plan.TryAssume(world, "create revision",
                () => plan.Create(ControllerRevision.Resource, () => DocumentOf(owner, template, hash, newest + 1)));
            if (!isCreated) return false;
        }
        else if (current.Revision < newest)
        {
            plan.Independently("renumber revision", () => plan.Patch(current, new() { ["revision"] = newest + 1 }));
        }

        var old = revisions.Where(revision => revision != current && !isInUse(IdOf(revision))).ToList();
        foreach (var revision in old.Take(old.Count - (keptCount ?? KeptDefault))) plan.DeleteIndependently(revision);
        return true;
    }

    /// <summary>
    /// Returns the template stored in a revision, or an empty template if its free-form data contains none.
    /// </summary>
    public static PodTemplate TemplateOf(ControllerRevision revision) => Parsed.GetValue(revision, Parse);

    private static PodTemplate Parse(ControllerRevision revision)
    {
        var data = revision.Data is { ValueKind: JsonValueKind.Object } there ? JsonObject.Create(there) : null;
        var template = (JsonObject)(data.Object("spec", "template") ?? []).DeepClone();
        template.Remove("$patch");
        try
        {
            return PodTemplate.From(JsonElement.Parse(StoredForm.Encode(template)));
        }
        catch (JsonException)
        {
            return PodTemplate.Empty;
        }
    }

    private static RevisionId UnusedId(World world, IResource owner, PodTemplate template)
    {
        for (var collisionCount = 0; ; collisionCount++)
        {
            var hash = Templates.HashOf(template, collisionCount);
            var name = $"{owner.Metadata.Name}-{hash}";
            if (world.Get<ControllerRevision>(owner.Metadata.Namespace, name) is null) return new(name, hash);
        }
    }

    private static RevisionId IdOf(ControllerRevision revision)
    {
        var name = revision.Metadata.Name;
        return new(name, revision.Metadata.Labels?.GetValueOrDefault(HashLabel) ?? name[(name.LastIndexOf('-') + 1)..]);
    }

    private static JsonObject DocumentOf<T>(T owner, PodTemplate template, string hash, long revision)
        where T : class, IResource<T>
    {
        var labels = new JsonObject();
        foreach (var (name, value) in template.Metadata.Labels.ByName()) labels[name] = value;
        labels[HashLabel] = hash;
        var patch = (JsonObject)JsonObject.Create(template.Raw)!.DeepClone();
        patch["$patch"] = "replace";
        return new()
        {
            ["apiVersion"] = ControllerRevision.Resource.Kind.ApiVersion,
            ["kind"] = ControllerRevision.Resource.Kind.Kind,
            ["metadata"] = new JsonObject
            {
                ["name"] = $"{owner.Metadata.Name}-{hash}",
                ["namespace"] = owner.Metadata.Namespace,
                ["labels"] = labels,
                ["annotations"] = CopyAnnotations(owner),
                ["ownerReferences"] =
                    new JsonArray(JsonSerializer.SerializeToNode(OwnerReference.To(owner), KindJson.OwnerReference)),
            },
            ["data"] = new JsonObject { ["spec"] = new JsonObject { ["template"] = Templates.Sorted(patch) } },
            ["revision"] = revision,
        };
    }

    // Copies the owner's annotations, from which `kubectl rollout history` reads the change cause.
    private static JsonObject CopyAnnotations(IResource owner)
    {
        var annotations = new JsonObject();
        foreach (var (name, value) in owner.Metadata.Annotations.ByName())
        {
            if (name != "kubectl.kubernetes.io/last-applied-configuration") annotations[name] = value;
        }

        return annotations;
    }
}
