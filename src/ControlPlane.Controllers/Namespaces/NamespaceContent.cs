using System.Collections.Immutable;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Workflows;

namespace ControlPlane.Controllers.Namespaces;

/// <summary>Plans the deletion of a terminating namespace's content and reports progress in its conditions.</summary>
internal static class NamespaceContent
{
    // These hold a stopped pod until its owner has read the result, or is deleted.
    private static readonly string[] TrackingFinalizers =
        [JobPods.TrackingFinalizer, StepJobs.Finalizer, Framework.TrackingFinalizer];

    /// <summary>Returns whether the namespace's other objects must wait for a pod.</summary>
    public static bool DelaysOthers(ResourceObject item)
    {
        var metadata = item.ToDocument().Metadata();
        if (!metadata.Has("deletionTimestamp") || metadata.Number("deletionGracePeriodSeconds") > 0) return true;
        return metadata.Texts("finalizers").Except(TrackingFinalizers).Any();
    }

    /// <summary>Deletes every object that is not already terminating.</summary>
    public static Plan DeleteAll(IReadOnlyList<ResourceObject> content)
    {
        var plan = new Plan();
        foreach (var item in content)
        {
            if (!Lineage.Read(item.Content.Span).IsBeingDeleted) plan.Delete(item, DeletePropagation.Background);
        }

        return plan;
    }

    /// <summary>Returns the objects that were already terminating, or whose deletion failed.</summary>
    /// <param name="content">The objects as listed before <see cref="DeleteAll"/> was executed.</param>
    public static IEnumerable<ResourceObject> Remaining(
        IReadOnlyList<ResourceObject> content, IReadOnlyList<PlanOutcome.Rejected> rejected)
    {
        var failed = rejected.Select(outcome => outcome.Subject).ToHashSet();
        return content.Where(item => failed.Contains(item.Key) || Lineage.Read(item.Content.Span).IsBeingDeleted);
    }

    /// <summary>Reports in the namespace's conditions which objects remain, and why.</summary>
    /// <param name="remaining">See <see cref="Remaining"/>.</param>
    /// <param name="rejected">The deletions that failed.</param>
    public static Plan Report(Namespace @namespace, IReadOnlyList<ResourceObject> remaining,
        IReadOnlyList<PlanOutcome.Rejected> rejected, DateTimeOffset now)
    {
        var conditions = @namespace.Status.Conditions;
        conditions = Set(conditions, "NamespaceDeletionDiscoveryFailure", false, "ResourcesDiscovered",
            "All resources successfully discovered", now);
        conditions = Set(conditions, "NamespaceDeletionGroupVersionParsingFailure", false, "ParsedGroupVersions",
            "All legacy kube types successfully parsed", now);
        conditions = rejected.MinBy(outcome => outcome.Subject.ToString(), StringComparer.Ordinal) is { } first
            ? Set(conditions, "NamespaceDeletionContentFailure", true, "ContentDeletionFailed",
                $"Failed to delete all resource types, {rejected.Count} remaining: "
                    + $"{first.Subject.Resource.QualifiedName} \"{first.Subject.Name}\": {first.Status.Message}", now)
            : Set(conditions, "NamespaceDeletionContentFailure", false, "ContentDeleted",
                "All content successfully deleted, may be waiting on finalization", now);
        conditions = SetRemaining(conditions, remaining, now);
        var finalizers = remaining.SelectMany(item => Lineage.Read(item.Content.Span).Finalizers);
        conditions = SetFinalizers(conditions, finalizers, now);
        return new Plan().SetStatus(
            @namespace, @namespace with { Status = @namespace.Status with { Conditions = conditions } });
    }

    private static ImmutableArray<Condition> SetRemaining(
        ImmutableArray<Condition> conditions, IEnumerable<ResourceObject> waiting, DateTimeOffset now)
    {
        var kinds = waiting.GroupBy(item => item.Resource.QualifiedName)
            .OrderBy(kind => kind.Key, StringComparer.Ordinal)
            .Select(kind => $"{kind.Key} has {kind.Count()} resource instances").ToList();
        return kinds.Count == 0
            ? Set(conditions, "NamespaceContentRemaining", false, "ContentRemoved",
                "All content successfully removed", now)
            : Set(conditions, "NamespaceContentRemaining", true, "SomeResourcesRemain",
                $"Some resources are remaining: {string.Join(", ", kinds)}", now);
    }

    private static ImmutableArray<Condition> SetFinalizers(
        ImmutableArray<Condition> conditions, IEnumerable<string> waiting, DateTimeOffset now)
    {
        var finalizers = waiting.GroupBy(name => name).OrderBy(name => name.Key, StringComparer.Ordinal)
            .Select(name => $"{name.Key} in {name.Count()} resource instances").ToList();
        return finalizers.Count == 0
            ? Set(conditions, "NamespaceFinalizersRemaining", false, "ContentHasNoFinalizers",
                "All content-preserving finalizers finished", now)
            : Set(conditions, "NamespaceFinalizersRemaining", true, "SomeFinalizersRemain",
                $"Some content in the namespace has finalizers remaining: {string.Join(", ", finalizers)}", now);
    }

    private static ImmutableArray<Condition> Set(ImmutableArray<Condition> conditions, string type, bool isTrue,
        string reason, string message, DateTimeOffset now) =>
        conditions.Set(
            new()
            {
                Type = type,
                Status = isTrue ? "True" : "False",
                LastTransitionTime = now,
                Reason = reason,
                Message = message,
            });
}
