using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Control;

/// <summary>
/// The ordered actions that a reconciler returns for the runtime to execute. If the server rejects a step, the
/// remaining steps are skipped and the object is reconciled again. <see cref="Independently"/> makes exceptions.
/// </summary>
public sealed class Plan
{
    private readonly List<PlanStep> _steps = [];
    private readonly List<PlanFailure> _failures = [];
    private bool _hasViewedStatus;
    private string? _group;

    public IReadOnlyList<PlanStep> Steps => _steps;

    /// <summary>The objects for which <see cref="Consider"/> caught an exception. The runtime logs them.</summary>
    public IReadOnlyList<PlanFailure> Failures => _failures;

    /// <summary>
    /// The delay after which to reconcile again even if nothing changes, or null to wait for a change.
    /// </summary>
    public TimeSpan? ReconcileAfter { get; private set; }

    /// <summary>
    /// Adds a group of steps on which no step outside the group depends. If the server rejects one of them, only the
    /// rest of the group is skipped, and the group is retried with its own backoff. The group still waits for all
    /// earlier steps that are in no group, and a conflict still ends the whole plan.
    /// </summary>
    /// <param name="group">
    /// A name that is the same in every reconcile, for <see cref="World.RejectionOf"/>. Calls with the same name add to
    /// one group. A nested call adds to the outer group.
    /// </param>
    /// <param name="addSteps">Adds the group's steps to this plan.</param>
    /// <remarks>
    /// A status outside the group is written even if the group is rejected, so it must report only what the world
    /// shows, and not what the group is about to write.
    /// </remarks>
    public Plan Independently(string group, Action addSteps)
    {
        var outer = _group;
        _group ??= group;
        try
        {
            addSteps();
        }
        finally
        {
            _group = outer;
        }

        return this;
    }

    /// <summary>
    /// Adds a group on which later steps depend, unless they are planned without it. Its first rejection ends the plan.
    /// From then on it is retried as an independent group, and this method returns false.
    /// </summary>
    /// <returns>Whether later steps, such as the status, may assume that the group has been written.</returns>
    internal bool TryAssume(World world, string group, Action addSteps)
    {
        var first = _steps.Count;
        Independently(group, addSteps);
        if (first == _steps.Count) return true;
        if (world.RejectionOf(group) is not null) return false;
        for (var i = first; i < _steps.Count; i++) _steps[i] = _steps[i] with { IsAssumed = true };
        return true;
    }

    /// <summary>Creates an object. <c>AlreadyExists</c> counts as success, because names are deterministic.</summary>
    /// <param name="announcement">
    /// An event to record only if this step actually creates the object. See <see cref="EventOnCreate"/>.
    /// </param>
    public Plan Create(ResourceDescriptor resource, JsonObject document, PlanStep.Event? announcement = null) =>
        Add(new PlanStep.Create(resource, document, announcement));

    /// <summary>
    /// Creates an object only if its controller is unchanged since the reconciler read it. Use this if the controller's
    /// status records completed work, such as a Job's count of succeeded pods. Otherwise a reconciler with a stale
    /// cache, running next to a new leader, could repeat that work.
    /// </summary>
    /// <param name="owner">The controller named in the document's <c>ownerReferences</c>.</param>
    public Plan CreateFor<T>(
        T owner, ResourceDescriptor resource, JsonObject document, PlanStep.Event? announcement = null)
        where T : class, IResource<T> =>
        Add(new PlanStep.Create(resource, document, announcement, owner.Metadata.ResourceVersion));

    /// <summary>Creates an object whose document is built only when its turn comes, and is not kept.</summary>
    [OverloadResolutionPriority(-1)]
    internal Plan Create(ResourceDescriptor resource, Func<JsonObject> build, PlanStep.Event? announcement = null) =>
        Add(new PlanStep.Create(resource, null!, announcement) { Build = build });

    /// <summary>Like the public overload, but builds the document only when its turn comes.</summary>
    [OverloadResolutionPriority(-1)]
    internal Plan CreateFor<T>(
        T owner, ResourceDescriptor resource, Func<JsonObject> build, PlanStep.Event? announcement = null)
        where T : class, IResource<T> =>
        Add(new PlanStep.Create(resource, null!, announcement, owner.Metadata.ResourceVersion) { Build = build });

    /// <summary>
    /// Declares an owner's children. Missing and drifted children are written by server-side apply. Children that an
    /// earlier plan of this reconciler declared and this one omits are deleted. Multiple calls in one plan are
    /// combined, and a plan without a call deletes nothing. The interest must declare each child kind with <c>Owns</c>.
    /// </summary>
    /// <param name="children">
    /// Typed views or manifests. The name and namespace default to the owner's. Fields set by other writers are
    /// preserved.
    /// </param>
    /// <remarks>
    /// Does nothing while the owner is being deleted, because the garbage collector deletes its children. A Pod or Job
    /// is deleted and recreated if the change affects immutable fields.
    /// </remarks>
    public Plan Own<T>(T owner, params ReadOnlySpan<IResource> children) where T : class, IResource<T>
    {
        var manifests = ImmutableArray.CreateBuilder<Manifest>(children.Length);
        foreach (var child in children) manifests.Add(child.ToManifest());
        return Add(new PlanStep.Own(
            KeyOf(owner), OwnerReference.To(owner), owner.Metadata.IsBeingDeleted, manifests.MoveToImmutable()));
    }

    /// <summary>
    /// Requests offers for a namespaced object, by owning a Framework of the same name. Call it on every reconcile. The
    /// interest must include <see cref="Interest.WithOffers"/>.
    /// </summary>
    public Plan RequestOffers<T>(T owner, FrameworkSpec wanted) where T : class, IResource<T> =>
        Own(owner, new Framework { Spec = wanted });

    /// <summary>
    /// Creates an owner's pods on an offer's node, all or none, and returns the rest of the offer. If the offer has
    /// ended, the owner is reconciled again.
    /// </summary>
    /// <param name="pods">
    /// Typed views or manifests. Name each after its work, so that it cannot start twice. None declines the offer.
    /// </param>
    public Plan Accept<T>(T owner, Offer offer, params IEnumerable<IResource> pods) where T : class, IResource<T>
    {
        var documents = pods.Select(pod => (JsonObject)pod.ToManifest().Document.DeepClone()).ToList();
        foreach (var pod in documents)
        {
            pod.Metadata()["ownerReferences"] =
                new JsonArray(JsonSerializer.SerializeToNode(OwnerReference.To(owner), KindJson.OwnerReference));
        }

        return Add(new PlanStep.Respond(KeyOf(offer), new(documents)));
    }

    /// <summary>Declines an offer.</summary>
    /// <param name="refuseSeconds">The time during which its node is not offered again. Defaults to 5.</param>
    public Plan Decline(Offer offer, int? refuseSeconds = null) =>
        Add(new PlanStep.Respond(KeyOf(offer), new([], refuseSeconds)));

    /// <summary>
    /// Calls an external system, such as DNS, a cloud API or a database. The runtime makes the call, stores its result
    /// with the object and reconciles the object again, with the result available from <see cref="World.CallResult"/>.
    /// It is safe to add the same call on every reconcile: it runs again only if its input changes.
    /// </summary>
    /// <param name="key">Identifies the call among this object's calls.</param>
    /// <param name="input">Everything that the result depends on. Include the date to repeat the call daily.</param>
    /// <param name="ask">
    /// The call, which is canceled after one minute. If it throws, the object is retried with backoff. It is repeated
    /// if the process stops before the result is stored.
    /// </param>
    public Plan Call(string key, string input, Func<CancellationToken, Task<string>> ask) =>
        Add(new PlanStep.Call(key, input, ask));

    /// <summary>Calls an external system with an idempotency key, by which it can recognize a repeat.</summary>
    /// <param name="key">Identifies the call among this object's calls.</param>
    /// <param name="input">Everything that the result depends on.</param>
    /// <param name="call">
    /// The call. Its first argument is a UUID that depends only on the object's UID, the key and the input.
    /// </param>
    public Plan Call(string key, string input, Func<string, CancellationToken, Task<string>> call) =>
        Add(new PlanStep.Call(key, input, canceled => call(Guid.Empty.ToString(), canceled)) { AskWithKey = call });

    /// <summary>Returns the plan with each <see cref="Own"/> step expanded into creates, patches and deletes.</summary>
    /// <param name="known">The existing objects.</param>
    public Plan Expand(IKnownObjects known)
    {
        var owns = _steps.OfType<PlanStep.Own>().ToList();
        if (owns.Count == 0 && !_hasViewedStatus) return this;
        var expanded = new Plan { ReconcileAfter = ReconcileAfter };
        expanded._failures.AddRange(_failures);
        foreach (var step in _steps)
        {
            if (step is PlanStep.Patch { ViewedStatus: not null } patch)
            {
                expanded._steps.Add(UndeclaredFields.Preserve(patch, known));
            }
            else if (step is not PlanStep.Own) expanded._steps.Add(step);
            else if (ReferenceEquals(step, owns[0])) OwnedChildren.AddWrites(owns, known, expanded);
        }

        return expanded;
    }

    /// <summary>
    /// Deletes an object only if its <c>resourceVersion</c> is unchanged. Use this if the decision depends on the
    /// object's content, such as its owner references.
    /// </summary>
    public Plan DeleteUnchanged(ResourceObject resource, DeletePropagation? propagation = null) =>
        Add(new PlanStep.Delete(resource.Key, resource.Uid, propagation, null, resource.ResourceVersion));

    /// <summary>Deletes an object only if it is unchanged since it was read.</summary>
    internal Plan DeleteUnchanged<T>(T resource, DeletePropagation? propagation = null) where T : class, IResource<T>
    {
        var version = long.Parse(resource.Metadata.ResourceVersion!, System.Globalization.CultureInfo.InvariantCulture);
        return Add(new PlanStep.Delete(KeyOf(resource), resource.Metadata.Uid, propagation, null, version));
    }

    /// <summary>
    /// Deletes an object of any kind, with its UID as a precondition. <c>NotFound</c> counts as success.
    /// </summary>
    public Plan Delete(
        ResourceObject resource, DeletePropagation? propagation = null, long? gracePeriodSeconds = null) =>
        Add(new PlanStep.Delete(resource.Key, resource.Uid, propagation, gracePeriodSeconds));

    /// <summary>Deletes an object, with its UID as a precondition. <c>NotFound</c> counts as success.</summary>
    public Plan Delete<T>(T resource, DeletePropagation? propagation = null, long? gracePeriodSeconds = null)
        where T : class, IResource<T> =>
        Add(new PlanStep.Delete(KeyOf(resource), resource.Metadata.Uid, propagation, gracePeriodSeconds));

    /// <summary>Applies a JSON merge patch to an object or one of its subresources.</summary>
    /// <param name="patch">
    /// An RFC 7386 patch. The runtime adds the observed <c>resourceVersion</c> as a precondition unless
    /// <paramref name="unconditional"/> is true.
    /// </param>
    public Plan Patch<T>(T resource, JsonObject patch, string? subresource = null, bool unconditional = false)
        where T : class, IResource<T> =>
        Add(new PlanStep.Patch(KeyOf(resource), subresource, PatchKind.Merge, patch,
            unconditional ? null : resource.Metadata.ResourceVersion));

    /// <summary>Applies a JSON merge patch to an object of any kind or one of its subresources.</summary>
    public Plan Patch(
        ResourceObject resource, JsonObject patch, string? subresource = null, bool unconditional = false) =>
        Add(new PlanStep.Patch(resource.Key, subresource, PatchKind.Merge, patch, unconditional
            ? null
            : resource.ResourceVersion.ToString(System.Globalization.CultureInfo.InvariantCulture)));

    /// <summary>
    /// Patches the status to match <c>desired</c>, preserving fields that the typed view does not model. Writes nothing
    /// if nothing changed.
    /// </summary>
    /// <param name="current">The object being reconciled.</param>
    /// <param name="desired">The same object with its new status.</param>
    /// <param name="annotations">
    /// Optional status-related annotations to set in the same write. A null value removes the annotation.
    /// </param>
    public Plan SetStatus<T>(T current, T desired, IReadOnlyDictionary<string, string?>? annotations = null)
        where T : class, IResource<T>
    {
        var before = StatusOf(current);
        var after = StatusOf(desired);
        var patch = MergePatch.Between(before, after);
        var body = patch.Count == 0 ? new JsonObject() : new JsonObject { ["status"] = patch };
        var changed = new JsonObject();
        foreach (var (name, value) in annotations ?? ImmutableDictionary<string, string?>.Empty)
        {
            if (value != current.Metadata.Annotations?.GetValueOrDefault(name)) changed[name] = value;
        }

        if (changed.Count > 0) body["metadata"] = new JsonObject { ["annotations"] = changed };
        if (body.Count == 0) return this;
        // Only a plug-in's record can model list items in part.
        if (typeof(T).Assembly == typeof(Plan).Assembly || current.Metadata.ResourceVersion is not { } version)
        {
            return Patch(current, body, "status");
        }

        _hasViewedStatus = true;
        return Add(
            new PlanStep.Patch(KeyOf(current), "status", PatchKind.Merge, body, version) { ViewedStatus = before });
    }

    /// <summary>Records a Kubernetes Event for an object. Repeating an event increments its count.</summary>
    /// <param name="type"><c>Normal</c> or <c>Warning</c>.</param>
    public Plan Event<T>(T about, string type, string reason, string message) where T : class, IResource<T> =>
        Add(EventOnCreate(about, type, reason, message));

    /// <summary>
    /// Builds an event to pass to <c>Create</c>, which records it only if the object is actually created.
    /// </summary>
    public static PlanStep.Event EventOnCreate<T>(T about, string type, string reason, string message)
        where T : class, IResource<T> =>
        new(KeyOf(about), about.Metadata.Uid, about.Metadata.ResourceVersion, type, reason, message);

    /// <summary>
    /// Isolates errors when a plan covers many objects. If the callback throws, its steps are rolled back and the
    /// object is added to <see cref="Failures"/>, so that the caller can continue with the next object.
    /// </summary>
    /// <param name="decide">Adds the steps for this object to the plan.</param>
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

    /// <summary>
    /// Requeues the object after <paramref name="after"/>. If called more than once, the shortest delay wins.
    /// </summary>
    public Plan RequeueAfter(TimeSpan after)
    {
        if (after < TimeSpan.Zero) after = TimeSpan.Zero;
        if (ReconcileAfter is null || after < ReconcileAfter) ReconcileAfter = after;
        return this;
    }

    internal void AddFailure(PlanFailure failure) => _failures.Add(failure);

    internal Plan Add(PlanStep step)
    {
        _steps.Add(_group is null ? step : step with { Group = _group });
        return this;
    }

    // Serializes only the status if it can, because the rest of the object may be a thousand times larger.
    private static JsonObject StatusOf<T>(T resource) where T : class, IResource<T>
    {
        var type = T.TypeInfo;
        var isBuiltIn = typeof(T).Assembly == typeof(Plan).Assembly;
        var property = isBuiltIn ? type.Properties.FirstOrDefault(one => one.Name == "status") : null;
        var status = property is { Get: { } get, CustomConverter: null }
            ? JsonSerializer.SerializeToNode(get(resource), type.Options.GetTypeInfo(property.PropertyType))
            : JsonSerializer.SerializeToNode(resource, type)?["status"];
        return status as JsonObject ?? [];
    }

    private static ResourceKey KeyOf<T>(T resource) where T : class, IResource<T> =>
        new(T.Resource, T.Resource.IsNamespaced ? resource.Metadata.Namespace : null, resource.Metadata.Name);
}

/// <summary>An object for which planning failed, and the exception.</summary>
public sealed record PlanFailure(ResourceKey Subject, Exception Error)
{
    /// <summary>The object's UID, for the event that reports the failure. If null, no event is recorded.</summary>
    public string? Uid { get; init; }
}

/// <summary>One action in a plan.</summary>
public abstract record PlanStep
{
    /// <summary>The step's group from <see cref="Plan.Independently"/>, or null.</summary>
    internal string? Group { get; init; }

    /// <summary>Whether a rejection ends the plan although the step is in a group.</summary>
    internal bool IsAssumed { get; init; }

    /// <summary>Other groups whose rejection also skips this step, which must itself be in a group.</summary>
    internal IReadOnlyList<string>? AwaitedGroups { get; init; }

    /// <summary>Creates an object.</summary>
    /// <param name="Announcement">An optional event to record if the object is actually created.</param>
    /// <param name="OwnerVersion">
    /// The <c>resourceVersion</c> that the object's controller must still have, or null.
    /// </param>
    public sealed record Create(
        ResourceDescriptor Resource, JsonObject Document, Event? Announcement = null, string? OwnerVersion = null)
        : PlanStep
    {
        private readonly JsonObject? _document = Document;

        /// <summary>The object to create.</summary>
        public JsonObject Document
        {
            get => _document ?? Build!();
            init => _document = value;
        }

        /// <summary>Whether to create the object by server-side apply.</summary>
        public bool IsApply { get; init; }

        /// <summary>The old children that may be deleted to make room for this one, or null.</summary>
        internal Succession? Succession { get; init; }

        /// <summary>Builds <see cref="Document"/> on each read, if the step was given none.</summary>
        internal Func<JsonObject>? Build { get; init; }
    }

    /// <summary>Deletes an object.</summary>
    /// <param name="ResourceVersion">An optional precondition in addition to the UID.</param>
    public sealed record Delete(
        ResourceKey Key, string Uid, DeletePropagation? Propagation, long? GracePeriodSeconds,
        long? ResourceVersion = null) : PlanStep;

    /// <summary>Patches an object.</summary>
    /// <param name="ResourceVersion">An optional precondition.</param>
    public sealed record Patch(
        ResourceKey Key, string? Subresource, PatchKind Kind, JsonObject Body, string? ResourceVersion) : PlanStep
    {
        /// <summary>
        /// The UID of the object to delete if the patch is rejected for changing immutable fields, so that the next
        /// reconcile recreates it. If null, the rejection is an error.
        /// </summary>
        public string? ReplacedUid { get; init; }

        /// <summary>
        /// The configuration to write by server-side apply, or null. <see cref="Body"/> is then the equivalent patch.
        /// </summary>
        public JsonObject? Configuration { get; init; }

        /// <summary>The managers whose update entries in <c>managedFields</c> the apply replaces, or null.</summary>
        public IReadOnlyList<string>? SupersededManagers { get; init; }

        /// <summary>The status as the plug-in's record saw it, if the patch was computed from that.</summary>
        internal JsonObject? ViewedStatus { get; init; }
    }

    /// <summary>Accepts or declines an offer.</summary>
    public sealed record Respond(ResourceKey Offer, OfferResponse Response) : PlanStep;

    /// <summary>Calls an external system.</summary>
    /// <param name="Key">Identifies the call among the object's calls.</param>
    /// <param name="Input">Everything that the result depends on.</param>
    public sealed record Call(string Key, string Input, Func<CancellationToken, Task<string>> Ask) : PlanStep
    {
        /// <summary>The call that takes an idempotency key, or null. <see cref="Ask"/> passes the nil UUID.</summary>
        public Func<string, CancellationToken, Task<string>>? AskWithKey { get; init; }
    }

    /// <summary>Declares an owner's children.</summary>
    /// <param name="Owner">The children's controller.</param>
    /// <param name="Reference">The owner reference to set on each child.</param>
    /// <param name="IsLeaving">Whether the owner is being deleted.</param>
    public sealed record Own(
        ResourceKey Owner, OwnerReference Reference, bool IsLeaving, ImmutableArray<Manifest> Children) : PlanStep;

    /// <summary>Records an Event.</summary>
    /// <param name="FieldPath">
    /// The part of the object that the event refers to, such as <c>spec.containers{main}</c>, or null for the whole
    /// object.
    /// </param>
    public sealed record Event(
        ResourceKey About,
        string Uid,
        string? ResourceVersion,
        string Type,
        string Reason,
        string Message,
        string? FieldPath = null) : PlanStep;
}
