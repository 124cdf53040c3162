using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Conversion;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>One attempt of a write as admission plug-ins see it. Each attempt has its own instance.</summary>
/// <param name="warnings">Receives the messages for <c>Warning</c> headers.</param>
internal class AdmissionRequest(AdmissionTarget target, Caller caller, StoreView view, List<string> warnings)
{
    private List<Compare>? _preconditions;
    private List<Replacement>? _replacements;

    public AdmissionTarget Target => target;

    public ResourceDescriptor Resource => target.Resource;

    public string? Subresource => target.Subresource;

    public Caller Caller => caller;

    /// <summary>The state of the store that this attempt is based on.</summary>
    public StoreView View => view;

    public List<string> Warnings => warnings;

    /// <summary>The request's namespace, or null for a cluster-scoped kind.</summary>
    public string? Namespace { get; init; }

    /// <summary>The name in the request path, or null for a create in a collection.</summary>
    public string? PathName { get; init; }

    /// <summary>The name of the object, including a generated one.</summary>
    public string Name => PathName ?? Object.Text("metadata", "name");

    /// <summary>
    /// The new object, which the mutating stages may modify or replace. It is a Binding, an Eviction or the options of
    /// a connect for those subresources, and null for a delete.
    /// </summary>
    public JsonObject? Object { get; set; }

    /// <summary>The stored object for an update or a delete; otherwise null. Must not be modified.</summary>
    public JsonObject? OldObject { get; init; }

    /// <summary>For the commit of a binding, the bound pod if it names another scheduler. Otherwise null.</summary>
    public JsonObject? ForeignPod { get; set; }

    /// <summary>The revision of <see cref="OldObject"/>, or 0. Its document may lack a resourceVersion.</summary>
    public long OldRevision { get; init; }

    /// <summary>Converts the objects to other versions, if their kind has a conversion webhook.</summary>
    public WriteConversion? Conversion { get; set; }

    public bool DryRun { get; init; }

    /// <summary>Whether this is a delete with a grace period of 0, as <c>kubectl delete --force</c> sends.</summary>
    public virtual bool IsForcedDeletion => false;

    /// <summary>Whether the built-in mutations have run once, so that the object is no longer the client's.</summary>
    public bool IsMutated { get; set; }

    /// <summary>The object before external mutations, or null if none has changed it.</summary>
    public JsonNode? BeforeWebhooks { get; set; }

    /// <summary>For a pod that accepts an offer, the writes of the pods that precede it. Otherwise null.</summary>
    public TransactionBuilder? OfferTransaction { get; init; }

    /// <summary>Whether the commit removes the object: a delete, or an update that drops the last finalizer.</summary>
    public bool IsRemoval { get; set; }

    /// <summary>The stored namespace, or null if it is missing or the resource is cluster-scoped.</summary>
    public Record? NamespaceRecord =>
        field ??= Namespace is null ? null : view.Find(Api.Kinds.Namespaces.Namespace.Resource, null, Namespace);

    /// <summary>
    /// The lock to hold during the commit, or null. Writes that would conflict on the same quota or allocator take the
    /// same lock instead of retrying.
    /// </summary>
    public string? LockKey { get; set; }

    /// <summary>Requires a comparison to hold at commit. If it fails, the write is retried.</summary>
    public void Require(Compare precondition) => (_preconditions ??= []).Add(precondition);

    /// <summary>Checks or updates another object atomically with the write.</summary>
    public void Include(Replacement replacement) => (_replacements ??= []).Add(replacement);

    /// <summary>Adds the preconditions and replacements to the write's own transaction.</summary>
    public Transaction Complete(Transaction transaction)
    {
        if (_preconditions is not null)
        {
            transaction = transaction with { Compares = transaction.Compares.AddRange(_preconditions) };
        }

        return _replacements is null ? transaction : transaction.With(_replacements);
    }

    /// <summary>Prunes and defaults <see cref="Object"/>. Call it after replacing the object.</summary>
    public virtual void Normalize()
    {
    }
}
