using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Rules;

/// <summary>Everything about a kind that its schema cannot say. One subclass a kind; the base class is right for a kind
/// without peculiarities. Documents are mutable copies owned by the caller.</summary>
public class KindRules
{
    private static readonly KindRules Plain = new();
    private static readonly KindRules PlainWithStatus = new(hasStatus: true);

    /// <param name="hasStatus">Status is written on its own path only.</param>
    /// <param name="hasGeneration"><c>metadata.generation</c> counts changes of the spec.</param>
    protected KindRules(bool hasStatus = false, bool hasGeneration = false)
    {
        HasStatus = hasStatus;
        HasGeneration = hasGeneration;
    }

    /// <summary>The metadata that the status of newer kinds leaves alone: all that a client can set.</summary>
    private protected static ImmutableArray<string> AllMetadata { get; } =
        ["annotations", "finalizers", "labels", "ownerReferences"];

    /// <summary>The rules of a kind without peculiarities.</summary>
    internal static KindRules PlainFor(ResourceDescriptor resource) => resource.HasSubresource("status")
        ? PlainWithStatus : Plain;

    protected bool HasStatus { get; }

    protected bool HasGeneration { get; }

    /// <summary>Fills in absent fields as a real API server does (after pruning, before validation).
    /// Idempotent.</summary>
    public virtual void Default(JsonObject document)
    {
    }

    /// <summary>Completes and checks a document against other objects, before it is prepared and validated.</summary>
    /// <param name="isNew">The object is created, not changed.</param>
    /// <exception cref="ApiException">403: another object stands against it.</exception>
    public virtual void Admit(JsonObject document, bool isNew, Surroundings others)
    {
    }

    /// <summary>Before a create is validated: drops status where clients may not set it, adds generated labels and
    /// selectors.</summary>
    public virtual void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        if (HasStatus) document["status"] = new JsonObject();
        var metadata = document.ObjectOrNew("metadata");
        if (HasGeneration) metadata["generation"] = 1;
        else metadata.Remove("generation");
    }

    /// <summary>Before an update is validated: restores what this path may not change (status on the main path, spec on
    /// the status path) and raises <c>metadata.generation</c> when spec changed.</summary>
    /// <param name="subresource">Null for the main path.</param>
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

    /// <summary>Checks everything but metadata and status: the kind's own rules, then those of the types that it
    /// contains.</summary>
    public virtual void Validate(JsonObject document, FieldErrors errors)
    {
        ValidateKind(document, errors);
        TypeValidation?.Invoke(document, errors);
    }

    /// <summary>Applies the <see cref="TypeRule"/>s to an object of the kind. Set by the kind's row.</summary>
    internal Action<JsonObject, FieldErrors>? TypeValidation { get; set; }

    /// <summary>The rules that belong to this kind and not to a type that it shares with others.</summary>
    internal virtual void ValidateKind(JsonObject document, FieldErrors errors)
    {
    }

    /// <summary>The fields of <c>metadata</c> that a write to <c>/status</c> cannot change.</summary>
    internal virtual ImmutableArray<string> MetadataFixedOnStatus => ["ownerReferences"];

    /// <summary>Checks that hold for a new object only.</summary>
    public virtual void ValidateCreate(JsonObject document, FieldErrors errors)
    {
    }

    /// <summary>Checks the status. A write through <c>/status</c> is checked by this alone: the rest is the stored
    /// object, which was valid when it was written.</summary>
    public virtual void ValidateStatus(JsonObject document, FieldErrors errors)
    {
    }

    /// <summary>Checks a change: immutable fields and transitions.</summary>
    public virtual void ValidateUpdate(JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors)
    {
    }

    /// <summary>Checks what the definition of a custom kind asks for, after everything else was checked.</summary>
    /// <param name="existing">The object before. Null: it is new.</param>
    public virtual void ValidateDefined(JsonObject document, JsonObject? existing, FieldErrors errors)
    {
    }

    /// <summary>Warnings for accepted fields without effect here.</summary>
    public virtual void Warn(JsonObject document, ICollection<string> warnings)
    {
    }

    /// <summary>A PUT creates the object when it is absent.</summary>
    public virtual bool IsCreatedByPut => false;

    /// <summary>Objects are written again and again to show that their owner lives; such writes share log
    /// entries.</summary>
    public virtual bool IsRenewed => false;

    /// <summary>The bounds of a namespace's LimitRanges that hold for the kind.</summary>
    public virtual LimitedAmounts Limited => LimitedAmounts.None;

    /// <summary>Each object has a cluster address and node ports of its own. The server gives them out.</summary>
    public virtual bool HasOwnAddress => false;

    /// <summary>Each object has addresses for the pods on it. The server gives them out.</summary>
    public virtual bool HasPodRange => false;

    /// <summary>The status says what the object's namespace uses. The server counts it with every write.</summary>
    public virtual bool CountsItsNamespace => false;

    /// <summary>Each object gives names to a kind, which no other may have. The server settles them with every
    /// write.</summary>
    public virtual bool NamesKinds => false;

    /// <summary>A deletion is answered with the object instead of a Status.</summary>
    public virtual bool IsDeletionAnsweredWithObject => false;

    /// <summary>Objects that the deleted one owns stay, unless the caller says otherwise.</summary>
    public virtual bool LeavesDependents => false;

    /// <summary>A warning for a deletion that does not say what becomes of the dependents. Null: none.</summary>
    public virtual string? DeletionWarning => null;

    /// <exception cref="ApiException">403 for an object that the system needs.</exception>
    public virtual void AdmitDeletion(ResourceKey key)
    {
    }

    /// <summary>The seconds for which an object stays after its deletion, so that its work can end.</summary>
    /// <param name="asked">The seconds that the caller names. Null: none.</param>
    public virtual long GraceSecondsOf(JsonObject document, long? asked) => 0;

    /// <summary>Notes in the document, besides its deletionTimestamp, that it is being deleted.</summary>
    public virtual void MarkDeleted(JsonObject document, long graceSeconds) =>
        document.Metadata()["deletionGracePeriodSeconds"] = graceSeconds;

    /// <summary>Whether a deleted object without finalizers in its metadata has to stay.</summary>
    public virtual bool IsHeld(JsonObject document) =>
        document.Number("metadata", "deletionGracePeriodSeconds") is not (null or 0);

    /// <summary>Fields usable in <c>fieldSelector</c> besides <c>metadata.name</c> and
    /// <c>metadata.namespace</c>.</summary>
    public virtual ImmutableArray<string> SelectableFields => [];

    /// <summary>Whether <see cref="SelectableField"/> is just the text at the path, so that it can be read from the
    /// bytes without a document.</summary>
    public virtual bool IsPlainField(string path) => false;

    /// <summary>The value of a selectable field, "" when absent.</summary>
    public virtual string SelectableField(JsonObject document, string path)
    {
        var node = document.At(path.Split('.'));
        return node is JsonValue value ? value.ToString() : "";
    }

    /// <summary>The cells of one object, as many as the resource's columns in <c>table-columns.json</c>.</summary>
    /// <param name="now">For ages and durations.</param>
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

/// <summary>Chance and time as inputs of a write.</summary>
/// <param name="Now">The server's clock, whole seconds.</param>
/// <param name="Uid">The uid of the object that is written.</param>
/// <param name="User">The authenticated user's name.</param>
public readonly record struct WriteContext(DateTimeOffset Now, string Uid, string User);
