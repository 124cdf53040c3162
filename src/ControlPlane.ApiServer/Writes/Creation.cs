using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Telemetry;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>Creates an object, on the condition that its key is absent.</summary>
/// <param name="name">The name in the request path, or null to use the document's.</param>
/// <param name="document">Returns a new copy of the request body for each attempt.</param>
internal sealed class Creation(
    AdmissionChain admission,
    ResourceDescriptor resource,
    string? @namespace,
    string? name,
    Func<JsonObject> document,
    WriteRequest options) : Write(admission, options.Warnings)
{
    private ResourceObject? _result;

    // Kept across attempts, so that the stored object has the UID that validating webhooks saw.
    private string? _uid;

    /// <summary>The created object, or the result of a dry run.</summary>
    public ResourceObject Created => _result!.At(Revision);

    public WriteRequest Request => options;

    /// <inheritdoc cref="AdmissionRequest.OfferTransaction"/>
    public TransactionBuilder? OfferTransaction { get; init; }

    public override ApiException ConflictError() => ApiErrors.TooManyRequests(
        $"{resource.QualifiedName} \"{_result!.Name}\" was not created: its namespace"
            + " is being modified concurrently; try again", 1);

    protected internal override AdmissionRequest Build(StoreView view)
    {
        var definition = resource.Custom is null ? null : ResolveDefinition(view);
        var draft = new Draft(new(resource, null, AdmissionOperation.Create), options, view)
        {
            Namespace = @namespace,
            PathName = name,
            Object = document(),
            DryRun = options.DryRun,
            OfferTransaction = OfferTransaction,
        };
        if (definition is not null) draft.Include(Replacement.Unchanged(definition));
        WriteSteps.Build(Context, draft);
        return draft;
    }

    protected internal override void Validate(AdmissionRequest request) =>
        WriteSteps.ValidateCreate(Context, (Draft)request, _uid ??= Context.Ids.NewUid());

    protected internal override Transaction? Commit(AdmissionRequest request)
    {
        var draft = (Draft)request;
        var key = ObjectKeys.Of(resource, @namespace, draft.Name);
        if (draft.View.Get(key) is not null) throw ApiErrors.AlreadyExists(resource, draft.Name);
        if (options.OwnerVersion is { } version) draft.Require(OwnerPrecondition.Of(Context, draft, version));
        if (OfferTransaction is not null)
        {
            var node = draft.Document.Text("spec", "nodeName");
            foreach (var claim in ClaimPlacement.Assign(draft.View, draft.Document, node)) draft.Include(claim);
        }

        Admission.Commit(draft);
        draft.RestoreSpelling();
        if (!options.DryRun) WriteTraces.Annotate(draft.Document, null, Context.Time);
        var stored = Encode(draft.Document, resource);
        _result = WriteSteps.ToObject(draft.Document, stored, resource);
        return new Transaction(
            [new Compare.ModifiedRevision(key, Comparison.Equal, Store.Revision.Zero)],
            [new Operation.Put(key, stored, LeaseId.None)], []);
    }

    // Resolves the current CRD. The commit compares it, so that no object is created while the CRD is being deleted.
    private Record ResolveDefinition(StoreView view)
    {
        (resource, var definition, var isTerminating) = Context.Kinds.Find(resource, view);
        return isTerminating
            ? throw ApiErrors.MethodNotAllowed("create not allowed while custom resource definition is terminating")
            : definition;
    }
}
