using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Rules;

/// <summary>
/// The behavior of a kind beyond its schema, like a registry strategy in kube-apiserver. Each kind has one subclass,
/// and the base class provides the defaults. Documents are mutable copies owned by the caller.
/// </summary>
public class KindRules
{
    private static readonly KindRules Plain = new();
    private static readonly KindRules PlainWithStatus = new(hasStatus: true);

    /// <param name="hasStatus">Whether the status is written only through the status subresource.</param>
    /// <param name="hasGeneration">Whether <c>metadata.generation</c> counts spec changes.</param>
    protected KindRules(bool hasStatus = false, bool hasGeneration = false)
    {
        HasStatus = hasStatus;
        HasGeneration = hasGeneration;
    }

    /// <summary>
    /// All client-settable metadata fields. In newer kinds, a status update cannot change any of them.
    /// </summary>
    private protected static ImmutableArray<string> AllMetadata { get; } =
        ["annotations", "finalizers", "labels", "ownerReferences"];

    /// <summary>Returns the default rules for a kind that has no subclass.</summary>
    internal static KindRules PlainFor(ResourceDescriptor resource) => resource.HasSubresource("status")
        ? PlainWithStatus : Plain;

    protected bool HasStatus { get; }

    protected bool HasGeneration { get; }

    /// <summary>Applies kube-apiserver's defaults. Runs after pruning and before validation. Idempotent.</summary>
    public virtual void Default(JsonObject document)
    {
    }

    /// <summary>
    /// Runs admission, which mutates and checks a document against other objects, before it is prepared and validated.
    /// </summary>
    /// <param name="isNew">True for a create, false for an update.</param>
    /// <exception cref="ApiException">403 if admission denies the request.</exception>
    public virtual void Admit(JsonObject document, bool isNew, Surroundings others)
    {
    }

    /// <summary>
    /// Prepares a new object for validation: clears a status that clients may not set, and adds generated labels and
    /// selectors.
    /// </summary>
    public virtual void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        if (HasStatus) document["status"] = new JsonObject();
        var metadata = document.ObjectOrNew("metadata");
        if (HasGeneration) metadata["generation"] = 1;
        else metadata.Remove("generation");
    }

    /// <summary>
    /// Prepares an update for validation: restores the fields that this endpoint may not change (the status on the main
    /// resource, the spec on <c>/status</c>), and increments <c>metadata.generation</c> if the spec changed.
    /// </summary>
    /// <param name="subresource">Null for the main resource.</param>
    public virtual void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        var metadata = updated.ObjectOrNew("metadata");
        metadata.Restore("generation", existing.Object("metadata") ?? []);
        if (subresource == "status")
        {
            foreach (var name in Names(updated, existing))
            {
                if (name is not ("status" or "metadata" or "apiVersion" or "kind")) updated.Restore(name, existing);
            }

            foreach (var name in MetadataFixedOnStatus) metadata.Restore(name, existing.Object("metadata") ?? []);
            return;
        }

        if (HasStatus) updated.Restore("status", existing);
        if (HasGeneration && HasSpecChanged(updated, existing))
        {
            metadata["generation"] = (existing.Number("metadata", "generation") ?? 0) + 1;
        }
    }

    /// <summary>Sets the conditions that follow from a prepared document.</summary>
    /// <param name="existing">The stored object, or null on create.</param>
    internal virtual void DeriveConditions(JsonObject document, JsonObject? existing)
    {
    }

    /// <summary>
    /// Validates everything except metadata and status: first the kind's own rules, then those of its nested types.
    /// </summary>
    internal virtual void CheckWithTypes(ObjectCheck document)
    {
        Check(document);
        TypeValidation?.Invoke(document);
    }

    /// <summary>Applies each <see cref="TypeRule"/> to an object of the kind. Set by the kind table.</summary>
    internal Action<ObjectCheck>? TypeValidation { get; set; }

    /// <summary>
    /// Validates the rules specific to this kind, as opposed to types that it shares with other kinds.
    /// </summary>
    internal virtual void Check(ObjectCheck document)
    {
    }

    /// <summary>The fields of <c>metadata</c> that a write to <c>/status</c> cannot change.</summary>
    internal virtual ImmutableArray<string> MetadataFixedOnStatus => ["ownerReferences"];

    /// <summary>Validates the rules that apply only on create.</summary>
    internal virtual void CheckCreate(ObjectCheck document)
    {
    }

    /// <summary>
    /// Validates the status. A write to <c>/status</c> skips the spec rules, because the rest of the object was
    /// validated when it was stored.
    /// </summary>
    internal virtual void CheckStatus(ObjectCheck document)
    {
    }

    /// <summary>Validates an update: immutable fields and allowed transitions.</summary>
    internal virtual void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
    }

    /// <summary>Validates a custom object against its definition. Runs last.</summary>
    /// <param name="existing">The stored object, or null on create.</param>
    internal virtual void CheckDefined(ObjectCheck document, JsonObject? existing)
    {
    }

    /// <summary>Adds warnings for fields that are accepted but have no effect.</summary>
    public virtual void Warn(JsonObject document, ICollection<string> warnings) =>
        TypeWarnings?.Invoke(document, warnings);

    /// <summary>Applies each <see cref="TypeWarning"/> to an object of the kind. Set by the kind table.</summary>
    internal Action<JsonObject, ICollection<string>>? TypeWarnings { get; set; }

    /// <summary>
    /// The path of the kind's pod templates, or null if it has none. <c>[]</c> selects each item of a list. Pod
    /// Security and the other pod checks of admission apply to these templates.
    /// </summary>
    public virtual string? PodTemplatePath => null;

    /// <summary>Whether a PUT creates the object if it does not exist.</summary>
    public virtual bool IsCreatedByPut => false;

    /// <summary>
    /// Whether objects are rewritten periodically as heartbeats. Such writes are batched into shared log entries.
    /// </summary>
    public virtual bool IsRenewed => false;

    /// <summary>Whether a delete returns the object instead of a <c>Status</c>.</summary>
    public virtual bool IsDeletionAnsweredWithObject => false;

    /// <summary>Whether the default deletion policy orphans dependents.</summary>
    public virtual bool LeavesDependents => false;

    /// <summary>The warning for a delete without a propagation policy, or null.</summary>
    public virtual string? DeletionWarning => null;

    /// <summary>Runs admission for a delete.</summary>
    /// <exception cref="ApiException">403 for a protected system object.</exception>
    public virtual void AdmitDeletion(ResourceKey key)
    {
    }

    /// <summary>Returns the grace period of a deletion, in seconds.</summary>
    /// <param name="asked">The grace period in the request, or null.</param>
    public virtual long GraceSecondsOf(JsonObject document, long? asked) => 0;

    /// <summary>Updates a document that has just been given its <c>deletionTimestamp</c>.</summary>
    public virtual void MarkDeleted(JsonObject document, long graceSeconds) =>
        document.Metadata()["deletionGracePeriodSeconds"] = graceSeconds;

    /// <summary>
    /// Returns whether a terminating object must be retained even though <c>metadata.finalizers</c> is empty.
    /// </summary>
    public virtual bool IsHeld(JsonObject document) =>
        document.Number("metadata", "deletionGracePeriodSeconds") is not (null or 0);

    /// <summary>
    /// The fields allowed in a <c>fieldSelector</c> besides <c>metadata.name</c> and <c>metadata.namespace</c>.
    /// </summary>
    public virtual ImmutableArray<string> SelectableFields => [];

    /// <summary>
    /// Returns whether <see cref="SelectableField"/> is simply the string at the path, which can be read from the
    /// stored bytes without parsing them.
    /// </summary>
    public virtual bool IsPlainField(string path) => false;

    /// <summary>Returns the value of a selectable field, or "" if it is absent.</summary>
    public virtual string SelectableField(JsonObject document, string path)
    {
        var node = document.At(path.Split('.'));
        return node is JsonValue value ? value.ToString() : "";
    }

    /// <summary>Returns an object's table cells, one per column in <c>table-columns.json</c>.</summary>
    /// <param name="now">The current time, for ages and durations.</param>
    public virtual ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), Cell.Age(document, now)];

    private static bool HasSpecChanged(JsonObject updated, JsonObject existing)
    {
        foreach (var name in Names(updated, existing))
        {
            if (name is "status" or "metadata" or "apiVersion" or "kind") continue;
            if (!JsonNode.DeepEquals(updated[name], existing[name])) return true;
        }

        return false;
    }

    private static List<string> Names(JsonObject updated, JsonObject existing) =>
        [.. updated.Select(field => field.Key).Union(existing.Select(field => field.Key))];
}

/// <summary>The nondeterministic inputs of a write.</summary>
/// <param name="Now">The server's time, truncated to seconds.</param>
/// <param name="Uid">The UID of the object being written.</param>
/// <param name="User">The authenticated user's name.</param>
public readonly record struct WriteContext(DateTimeOffset Now, string Uid, string User);
