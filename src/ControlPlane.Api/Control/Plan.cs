using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Control;

/// <summary>What a reconciler wants done, in order. Carried out by the runtime; a step that is refused ends the plan
/// and the object is reconciled again.</summary>
public sealed class Plan
{
    private readonly List<PlanStep> _steps = [];
    private readonly List<PlanFailure> _failures = [];

    public IReadOnlyList<PlanStep> Steps => _steps;

    /// <summary>The objects that <see cref="Consider"/> could not decide about. The runtime tells of them in the
    /// log.</summary>
    public IReadOnlyList<PlanFailure> Failures => _failures;

    /// <summary>When to look again even if nothing changes; null: only on change.</summary>
    public TimeSpan? ReconcileAfter { get; private set; }

    /// <summary>Creates an object; "already exists" counts as done, since names are deterministic.</summary>
    /// <param name="announcement">Recorded when this call made the object, not when it was there already; see
    /// <see cref="Announcement"/>.</param>
    public Plan Create(ResourceDescriptor resource, JsonObject document, PlanStep.Event? announcement = null) =>
        Add(new PlanStep.Create(resource, document, announcement));

    /// <summary>Creates an object only while its controller is as the reconciler saw it: for controllers whose status
    /// remembers what has been done, such as how many pods of a Job succeeded. A reconciler with an older copy, beside
    /// another leader, would do it again.</summary>
    /// <param name="owner">The controller that the document's ownerReferences name.</param>
    public Plan CreateFor<T>(
        T owner, ResourceDescriptor resource, JsonObject document, PlanStep.Event? announcement = null)
        where T : class, IResource<T> =>
        Add(new PlanStep.Create(resource, document, announcement, owner.Metadata.ResourceVersion));

    /// <summary>Says which objects belong to an owner: those named are created, or corrected where they differ; those
    /// that an earlier plan named and this one does not are deleted. All calls of a plan count together. The interest
    /// names their kinds with <c>AndOwned</c>.</summary>
    /// <param name="children">Typed views or manifests. One without a name gets that of the owner, one without a
    /// namespace the owner's. Fields that others set in them are left alone.</param>
    /// <remarks>While the owner is being deleted nothing is done: garbage collection deletes what it owns. A Pod or a
    /// Job whose new form the server cannot take over is replaced.</remarks>
    public Plan Own<T>(T owner, params ReadOnlySpan<IResource> children) where T : class, IResource<T>
    {
        var manifests = ImmutableArray.CreateBuilder<Manifest>(children.Length);
        foreach (var child in children) manifests.Add(child.ToManifest());
        return Add(new PlanStep.Own(
            KeyOf(owner), OwnerReference.To(owner), owner.Metadata.IsBeingDeleted, manifests.MoveToImmutable()));
    }

    /// <summary>Asks the world outside: DNS, a cloud, a database. The question is asked once for each input; then the
    /// object is reconciled again, and <see cref="World.Answer"/> has the result. May be called each time.</summary>
    /// <param name="key">Names the question among those of the object.</param>
    /// <param name="input">All that the answer depends on. A date in it makes the question a daily one.</param>
    /// <param name="ask">Cancelled after a minute. When it throws, the object is tried again with growing pauses. After
    /// a restart it may be asked again.</param>
    public Plan Call(string key, string input, Func<CancellationToken, Task<string>> ask) =>
        Add(new PlanStep.Call(key, input, ask));

    /// <summary>The plan with each <see cref="Own"/> replaced by the writes that make it true.</summary>
    /// <param name="known">The objects that exist.</param>
    public Plan Settle(IKnownObjects known)
    {
        var owns = _steps.OfType<PlanStep.Own>().ToList();
        if (owns.Count == 0) return this;
        var settled = new Plan { ReconcileAfter = ReconcileAfter };
        settled._failures.AddRange(_failures);
        foreach (var step in _steps)
        {
            if (step is not PlanStep.Own) settled._steps.Add(step);
            else if (ReferenceEquals(step, owns[0])) OwnedChildren.Settle(owns, known, settled);
        }

        return settled;
    }

    /// <summary>Deletes an object only as it was seen: for decisions that rest on what the object itself says, such as
    /// whose it is.</summary>
    public Plan DeleteUnchanged(ResourceObject resource, DeletePropagation? propagation = null) =>
        Add(new PlanStep.Delete(resource.Key, resource.Uid, propagation, null, resource.ResourceVersion));

    /// <summary>Deletes an object if it still has this uid, whatever its kind; "not found" counts as done.</summary>
    public Plan Delete(ResourceObject resource, DeletePropagation? propagation = null, long? gracePeriodSeconds = null) =>
        Add(new PlanStep.Delete(resource.Key, resource.Uid, propagation, gracePeriodSeconds));

    /// <summary>Deletes an object if it still has this uid; "not found" counts as done.</summary>
    public Plan Delete<T>(T resource, DeletePropagation? propagation = null, long? gracePeriodSeconds = null) where T : class, IResource<T> =>
        Add(new PlanStep.Delete(KeyOf(resource), resource.Metadata.Uid, propagation, gracePeriodSeconds));

    /// <summary>Merge-patches an object, or a subresource of it.</summary>
    /// <param name="patch">RFC 7386; the runtime adds the resourceVersion the reconciler saw, unless
    /// <paramref name="unconditional"/>.</param>
    public Plan Patch<T>(T resource, JsonObject patch, string? subresource = null, bool unconditional = false) where T : class, IResource<T> =>
        Add(new PlanStep.Patch(KeyOf(resource), subresource, PatchKind.Merge, patch, unconditional ? null : resource.Metadata.ResourceVersion));

    /// <summary>Merge-patches an object of any kind, or a subresource of it.</summary>
    public Plan Patch(ResourceObject resource, JsonObject patch, string? subresource = null, bool unconditional = false) =>
        Add(new PlanStep.Patch(resource.Key, subresource, PatchKind.Merge, patch, unconditional ? null : resource.ResourceVersion.ToString(System.Globalization.CultureInfo.InvariantCulture)));

    /// <summary>Sets status to what <c>desired</c> says, keeping fields the view does not know; nothing is written when
    /// nothing changed.</summary>
    /// <param name="current">The reconciled object.</param>
    /// <param name="desired">The same object with its new status.</param>
    /// <param name="annotations">Annotations that tell of the status, set by the same write; a null value removes one.
    /// Null: none.</param>
    public Plan SetStatus<T>(T current, T desired, IReadOnlyDictionary<string, string?>? annotations = null)
        where T : class, IResource<T>
    {
        var before = (JsonSerializer.SerializeToNode(current, T.TypeInfo) as JsonObject)?["status"] as JsonObject ?? [];
        var after = (JsonSerializer.SerializeToNode(desired, T.TypeInfo) as JsonObject)?["status"] as JsonObject ?? [];
        var patch = MergePatch.Between(before, after);
        var body = patch.Count == 0 ? new JsonObject() : new JsonObject { ["status"] = patch };
        var changed = new JsonObject();
        foreach (var (name, value) in annotations ?? ImmutableDictionary<string, string?>.Empty)
        {
            if (value != current.Metadata.Annotations?.GetValueOrDefault(name)) changed[name] = value;
        }

        if (changed.Count > 0) body["metadata"] = new JsonObject { ["annotations"] = changed };
        return body.Count == 0 ? this : Patch(current, body, "status");
    }

    /// <summary>Records a Kubernetes Event about an object; repeats are counted, not multiplied.</summary>
    /// <param name="type"><c>Normal</c> or <c>Warning</c>.</param>
    public Plan Event<T>(T about, string type, string reason, string message) where T : class, IResource<T> =>
        Add(Announcement(about, type, reason, message));

    /// <summary>An event to be recorded only when the create it travels with took place.</summary>
    public static PlanStep.Event Announcement<T>(T about, string type, string reason, string message) where T : class, IResource<T> =>
        new(KeyOf(about), about.Metadata.Uid, about.Metadata.ResourceVersion, type, reason, message);

    /// <summary>Decides about one object of many. When that throws, the steps it had added are taken back, the object
    /// is kept in <see cref="Failures"/>, and the caller goes on with the next.</summary>
    /// <param name="decide">Adds steps to this plan.</param>
    public Plan Consider<T>(T resource, Action decide) where T : class, IResource<T>
    {
        var before = _steps.Count;
        try
        {
            decide();
        }
        catch (Exception error)
        {
            _steps.RemoveRange(before, _steps.Count - before);
            _failures.Add(new(KeyOf(resource), error) { Uid = resource.Metadata.Uid });
        }

        return this;
    }

    /// <summary>Looks again after <paramref name="after"/>, the shortest of all calls.</summary>
    public Plan ReconcileAgain(TimeSpan after)
    {
        if (after < TimeSpan.Zero) after = TimeSpan.Zero;
        if (ReconcileAfter is null || after < ReconcileAfter) ReconcileAfter = after;
        return this;
    }

    internal void Fail(PlanFailure failure) => _failures.Add(failure);

    internal Plan Add(PlanStep step)
    {
        _steps.Add(step);
        return this;
    }

    private static ResourceKey KeyOf<T>(T resource) where T : class, IResource<T> =>
        new(T.Resource, T.Resource.IsNamespaced ? resource.Metadata.Namespace : null, resource.Metadata.Name);
}

/// <summary>An object that a plan could not decide about, and what was thrown.</summary>
public sealed record PlanFailure(ResourceKey Subject, Exception Error)
{
    /// <summary>The object's UID, for the event that reports the failure. Null: no event is recorded on it.</summary>
    public string? Uid { get; init; }
}

/// <summary>One write a plan asks for.</summary>
public abstract record PlanStep
{
    /// <param name="Announcement">Recorded when the object is new, or null.</param>
    /// <param name="OwnerVersion">The resourceVersion that the object's controller must still have, or null.</param>
    public sealed record Create(
        ResourceDescriptor Resource, JsonObject Document, Event? Announcement = null, string? OwnerVersion = null)
        : PlanStep;

    /// <param name="ResourceVersion">Precondition besides the uid, or null.</param>
    public sealed record Delete(ResourceKey Key, string Uid, DeletePropagation? Propagation, long? GracePeriodSeconds, long? ResourceVersion = null) : PlanStep;

    /// <param name="ResourceVersion">Precondition, or null.</param>
    public sealed record Patch(
        ResourceKey Key, string? Subresource, PatchKind Kind, JsonObject Body, string? ResourceVersion) : PlanStep
    {
        /// <summary>The uid of the object to delete when the fields cannot be changed, so that the next reconcile
        /// creates it anew. Null: the refusal stands.</summary>
        public string? ReplacedUid { get; init; }
    }

    /// <param name="Key">Names the question among those of the object.</param>
    /// <param name="Input">All that the answer depends on.</param>
    public sealed record Call(string Key, string Input, Func<CancellationToken, Task<string>> Ask) : PlanStep;

    /// <param name="Owner">The controller of the children.</param>
    /// <param name="Reference">As it stands in each child.</param>
    /// <param name="IsLeaving">The owner is being deleted.</param>
    public sealed record Own(
        ResourceKey Owner, OwnerReference Reference, bool IsLeaving, ImmutableArray<Manifest> Children) : PlanStep;

    /// <param name="FieldPath">The part of the object, such as <c>spec.containers{main}</c>; null: all of it.</param>
    public sealed record Event(
        ResourceKey About,
        string Uid,
        string? ResourceVersion,
        string Type,
        string Reason,
        string Message,
        string? FieldPath = null) : PlanStep;
}
