using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Selectors;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Control;

/// <summary>Computes the writes that give an owner exactly the children that its plan declares.</summary>
internal static class OwnedChildren
{
    private const string BeforeFirstApply = "before-first-apply";
    private const string PruningGroup = "controlplane.dev/pruning";

    /// <param name="owns">All <c>Own</c> steps of one plan.</param>
    /// <param name="plan">Receives the writes.</param>
    public static void AddWrites(IReadOnlyList<PlanStep.Own> owns, IKnownObjects known, Plan plan)
    {
        foreach (var children in owns.GroupBy(own => own.Owner))
        {
            var owner = children.First();
            if (owner.IsLeaving) continue;
            var declared = new HashSet<ResourceKey>();
            var allValid = true;
            var writes = new List<PlanStep>();
            foreach (var (child, group) in children.SelectMany(own => own.Children, (own, one) => (one, own.Group)))
            {
                try
                {
                    if (WriteFor(owner, child, known, declared) is { } step) writes.Add(step with { Group = group });
                }
                catch (InvalidOperationException problem)
                {
                    allValid = false;
                    var name = child.Metadata.Name.Length > 0 ? child.Metadata.Name : owner.Owner.Name;
                    plan.AddFailure(new(new ResourceKey(child.Resource, null, name), problem));
                    writes.Add(new PlanStep.Event(
                        owner.Owner, owner.Reference.Uid, null, "Warning", "CannotOwn", problem.Message));
                }
            }

            var pruning = new Plan();
            // Skip pruning after an error: the invalid child may correspond to an existing object.
            if (allValid) PruneUndeclared(owner, known, declared, pruning);
            foreach (var step in Succession.Attach(writes, pruning.Steps, owner, known)) plan.Add(step);
            // An old child may have its successor in any group.
            string[] groups = [.. children.Select(own => own.Group).OfType<string>().Distinct()];
            var pruningGroup = children.All(own => own.Group is not null) ? PruningGroup : null;
            foreach (var step in pruning.Steps)
            {
                plan.Add(groups.Length == 0 ? step : step with { Group = pruningGroup, AwaitedGroups = groups });
            }
        }
    }

    private static PlanStep? WriteFor(
        PlanStep.Own owner, Manifest child, IKnownObjects known, HashSet<ResourceKey> declared)
    {
        var kind = child.Resource.Kind.Kind;
        if (!known.IsOwnedKind(child.Resource))
        {
            throw new InvalidOperationException(
                $"{owner.Owner.Resource.Kind.Kind} owns a {kind}, but its Interest does not declare it: add"
                    + $" .Owns<{kind}>()");
        }

        var desired = Complete(owner, child, known.ChildAnnotation);
        RequireSelected(desired, kind, known.LabelSelectorOf(child.Resource));
        var key = new ResourceKey(
            child.Resource, child.Resource.IsNamespaced ? desired.Text("metadata", "namespace") : null,
            desired.Text("metadata", "name"));
        if (!declared.Add(key))
        {
            throw new InvalidOperationException(
                $"two objects of kind {kind} are named \"{key.Name}\": give each a distinct metadata.name");
        }

        var manager = known.FieldManager;
        if (known.Find(key) is not { } existing)
        {
            return new PlanStep.Create(child.Resource, desired) { IsApply = manager is not null };
        }

        var current = existing.ToDocument();
        if (current.Items("metadata", "ownerReferences").All(one => one.Text("uid") != owner.Reference.Uid))
        {
            throw new InvalidOperationException(
                $"{kind} \"{key.Name}\" exists and is not owned by {owner.Owner.Resource.Kind.Kind}"
                    + $" \"{owner.Owner.Name}\": delete it, or give the child another name");
        }

        // The completed deletion enqueues the owner, which then recreates the child.
        if (current.At("metadata", "deletionTimestamp") is not null) return null;
        var isAdopted = known.ChildAnnotation != ChildAnnotations.Anonymous
            && ChildAnnotations.On(current).Contains(ChildAnnotations.Anonymous);
        var merged = Merge(desired, current, child.Resource, known.ChildAnnotation, isAdopted);
        var patch = ThreeWayMerge.Difference(current, merged);
        var version = existing.ResourceVersion.ToString(CultureInfo.InvariantCulture);
        var isCurrent = patch.Count == 0 || AreStoredAlike(current, merged, child.Resource);
        var superseded = manager is null ? null : SupersededManagers(current, manager, isAdopted);
        return isCurrent && superseded is null ? null
            : new PlanStep.Patch(key, null, PatchKind.Merge, isCurrent ? [] : patch, version)
            {
                ReplacedUid = !isCurrent && MayReplace(current, merged, child.Resource) ? existing.Uid : null,
                Configuration = manager is null ? null : desired,
                SupersededManagers = superseded,
            };
    }

    // Returns the child as it should be stored. An adoption replaces the anonymous annotation. Those of other
    // reconcilers are added to the desired child, because an apply under a shared field manager would remove them.
    private static JsonObject Merge(
        JsonObject desired, JsonObject current, ResourceDescriptor resource, string annotation, bool isAdopted)
    {
        var others = ChildAnnotations.On(current).FindAll(name => name != annotation);
        if (isAdopted) others.Remove(ChildAnnotations.Anonymous);
        var stored = current.Object("metadata", "annotations");
        foreach (var name in others) desired.Metadata().ObjectOrNew("annotations")[name] = stored.Text(name);
        var last = EmbeddedJson.Read(stored.Text(isAdopted ? ChildAnnotations.Anonymous : annotation)) as JsonObject;
        var merged = ThreeWayMerge.Merge(last, desired.WithoutNulls(), current, resource);
        if (isAdopted) merged.Metadata().ObjectOrNew("annotations").Remove(ChildAnnotations.Anonymous);
        return merged;
    }

    // A child outside the cache would look missing in every reconcile.
    private static void RequireSelected(JsonObject child, string kind, string? selector)
    {
        if (selector is null || LabelSelector.Parse(selector).Matches(child)) return;
        throw new InvalidOperationException(
            $"{kind} \"{child.Text("metadata", "name")}\" does not match .Where<{kind}>(\"{selector}\") in the"
                + " Interest: give it those labels");
    }

    // A child that was written by creates and patches has update entries, which would keep alive every field that the
    // owner stops applying. Returns null if the child has been migrated.
    private static string[]? SupersededManagers(JsonObject child, string manager, bool isAdopted)
    {
        string[] superseded = [manager, BeforeFirstApply];
        var entries = child.Items("metadata", "managedFields")
            .Where(entry => entry.Text("subresource").Length == 0 && superseded.Contains(entry.Text("manager")))
            .ToList();
        return !isAdopted && entries is [var only] && only.Text("operation") == "Apply" ? null : superseded;
    }

    // The server drops empty values and fills in defaults. A child that differs only in these needs no write.
    private static bool AreStoredAlike(JsonObject current, JsonObject merged, ResourceDescriptor resource)
    {
        if (SchemaCatalog.BuiltIn.NameOf(resource.Kind) is null) return false;
        return ThreeWayMerge.Difference(AsStored(current), AsStored(merged)).Count == 0;

        JsonObject AsStored(JsonObject document)
        {
            var copy = (JsonObject)document.DeepClone();
            CanonicalForm.Apply(copy, resource);
            KindTable.RulesOf(resource).Default(copy);
            CanonicalForm.Apply(copy, resource);
            return copy;
        }
    }

    // Prune only children that this reconciler declared. Others may own the same kind for the same owner, and a plan
    // may also create objects directly.
    private static void PruneUndeclared(
        PlanStep.Own owner, IKnownObjects known, HashSet<ResourceKey> declared, Plan plan)
    {
        foreach (var existing in known.ControlledBy(owner.Reference))
        {
            if (declared.Contains(existing.Key)) continue;
            var child = existing.ToDocument();
            var annotations = ChildAnnotations.On(child);
            if (!annotations.Contains(known.ChildAnnotation)) continue;
            if (child.At("metadata", "deletionTimestamp") is not null) continue;
            if (annotations.Count == 1)
            {
                plan.Add(new PlanStep.Delete(existing.Key, existing.Uid, null, null));
                continue;
            }

            // Another reconciler has declared it too, and the last one deletes it.
            var release = new JsonObject();
            release.ObjectOrNew("metadata").ObjectOrNew("annotations")[known.ChildAnnotation] = null;
            plan.Patch(existing, release);
        }
    }

    // Returns the child's document with its name, owner reference and annotation filled in.
    private static JsonObject Complete(PlanStep.Own owner, Manifest child, string annotation)
    {
        var document = (JsonObject)child.Document.DeepClone();
        var ordered = new JsonObject
        {
            ["apiVersion"] = child.Resource.Kind.ApiVersion,
            ["kind"] = child.Resource.Kind.Kind,
        };
        foreach (var (name, value) in document.ToList())
        {
            document.Remove(name);
            if (name is not ("apiVersion" or "kind" or "status")) ordered[name] = value;
        }

        var metadata = ordered.ObjectOrNew("metadata");
        if (metadata.Text("name").Length == 0) metadata["name"] = owner.Owner.Name;
        if (child.Resource.IsNamespaced)
        {
            if (metadata.Text("namespace").Length == 0) metadata["namespace"] = owner.Owner.Namespace;
            if (metadata.Text("namespace") is var childNamespace
                && (childNamespace.Length == 0 || childNamespace != (owner.Owner.Namespace ?? childNamespace)))
            {
                throw new InvalidOperationException(
                    childNamespace.Length == 0
                        ? $"{child.Resource.Kind.Kind} \"{metadata.Text("name")}\" needs metadata.namespace: its owner"
                            + " is cluster-scoped"
                        : $"{child.Resource.Kind.Kind} \"{metadata.Text("name")}\" is in namespace"
                            + $" \"{childNamespace}\", but its owner is in \"{owner.Owner.Namespace}\": they must be"
                            + " in the same namespace");
            }
        }
        else if (owner.Owner.Namespace is not null)
        {
            throw new InvalidOperationException(
                $"{child.Resource.Kind.Kind} \"{metadata.Text("name")}\" is cluster-scoped, so an object in"
                    + $" \"{owner.Owner.Namespace}\" cannot own it");
        }

        if (child.Resource == Secret.Resource) KindTable.RulesOf(child.Resource).Default(ordered);
        var fields = OwnedFieldsOf(ordered)!.ToJsonString();
        metadata["ownerReferences"] =
            new JsonArray(JsonSerializer.SerializeToNode(owner.Reference, KindJson.OwnerReference));
        metadata.ObjectOrNew("annotations")[annotation] = fields;
        return ordered;
    }

    // Lists keep their values, which identify the elements.
    private static JsonNode? OwnedFieldsOf(JsonNode? node) => node switch
    {
        JsonObject fields => new JsonObject(
            from field in fields
            where field.Value is not null
            select KeyValuePair.Create(field.Key, OwnedFieldsOf(field.Value))),
        JsonArray list => list.DeepClone(),
        _ => 1,
    };

    // A Pod or Job must not run again only because another build or reconciler records its fields on it.
    private static bool MayReplace(JsonObject current, JsonObject merged, ResourceDescriptor resource) =>
        (resource == Pod.Resource || resource == Job.Resource)
        && !AreStoredAlike(WithoutChildAnnotations(current), WithoutChildAnnotations(merged), resource);

    private static JsonObject WithoutChildAnnotations(JsonObject child)
    {
        var copy = (JsonObject)child.DeepClone();
        foreach (var name in ChildAnnotations.On(copy)) copy.Object("metadata", "annotations")!.Remove(name);
        return copy;
    }
}
