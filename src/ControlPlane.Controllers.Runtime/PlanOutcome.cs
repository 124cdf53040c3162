using System.Collections.Immutable;

namespace ControlPlane.Controllers.Runtime;

internal enum WriteVerb
{
    Create,
    Patch,
    PatchStatus,
    Delete,
}

internal readonly record struct PlanWrite(ResourceKey Key, WriteVerb Verb);

/// <summary>The result of executing a plan.</summary>
/// <param name="Writes">
/// The highest revision written, per kind. The caches must reach these revisions before the object is reconciled again,
/// or it would miss its own new children.
/// </param>
internal closed record PlanOutcome(IReadOnlyDictionary<GroupVersionKind, long> Writes)
{
    /// <summary>The independent groups that were rejected, by name.</summary>
    public IReadOnlyDictionary<string, WriteRejection> RejectedGroups { get; init; } =
        ImmutableDictionary<string, WriteRejection>.Empty;

    /// <summary>The first few writes that succeeded.</summary>
    public IReadOnlyList<PlanWrite> Changes { get; init; } = [];

    /// <summary>Every step outside the independent groups succeeded.</summary>
    public sealed record Succeeded(IReadOnlyDictionary<GroupVersionKind, long> Writes) : PlanOutcome(Writes);

    /// <summary>The plan was based on stale state. Reconcile again.</summary>
    public sealed record Outdated(IReadOnlyDictionary<GroupVersionKind, long> Writes) : PlanOutcome(Writes);

    /// <summary>The server rejected a step outside the independent groups.</summary>
    public sealed record Rejected(IReadOnlyDictionary<GroupVersionKind, long> Writes, WriteRejection Rejection)
        : PlanOutcome(Writes)
    {
        public ResourceKey Subject => Rejection.Subject;

        public ApiStatus Status => Rejection.Status;
    }
}
