using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// Closes an offer and creates its bound pods in one transaction. Each pod passes the stages of an ordinary create. A
/// decline is the case without pods.
/// </summary>
internal sealed class OfferAcceptance(
    AdmissionChain admission, ResourceKey key, OfferResponse response, WriteRequest options)
    : Write(admission, options.Warnings)
{
    private const int DeclineRefuseSeconds = 5;

    private static readonly AdmissionTarget Target =
        new(Offer.Resource, OfferResponse.Subresource, AdmissionOperation.Create);

    private readonly TransactionBuilder _transaction = new();

    // Kept across attempts, with the outcome of their webhooks.
    private List<Creation>? _creations;
    private ResourceObject? _result;

    /// <summary>The closed offer. Its resourceVersion is also that of the pods.</summary>
    public ResourceObject Closed => _result!.At(Revision);

    public override ApiException ConflictError() => ApiErrors.StaleConflict(Offer.Resource, key.Name);

    public override async Task AdmitAsync(StoreView view, CancellationToken cancellationToken)
    {
        if (_creations?.FindAll(creation => creation.NeedsAsyncAdmission) is not { Count: > 0 } waiting)
        {
            await base.AdmitAsync(view, cancellationToken);
            return;
        }

        await Task.WhenAll(waiting.Select(creation => creation.AdmitAsync(view, cancellationToken)));
        Rejection = waiting.Find(creation => creation.Rejection is not null)?.Rejection;
    }

    // Webhooks see each pod in a request of its own.
    protected internal override AdmissionRequest Build(StoreView view) => new(Target, options.Caller, view, Warnings)
    {
        Namespace = key.Namespace,
        PathName = key.Name,
        Object = (response with { Pods = [] }).ToDocument(),
        DryRun = options.DryRun,
    };

    protected internal override void Validate(AdmissionRequest request) =>
        OfferResponse.Parse(request.Object!, key.Name);

    protected internal override Transaction? Commit(AdmissionRequest request)
    {
        var record = Context.Find(request.View, key) ?? throw Ended("it was answered, was rescinded or has expired");
        var offer = StoredObjects.ToObject(Offer.Resource, record).As<Offer>();
        if (!offer.IsOpen) throw Ended("it was already answered or rescinded");
        if (offer.Spec.ExpiresAt < Context.Now) throw Ended($"it expired at {Timestamps.Format(offer.Spec.ExpiresAt)}");

        var document = StoredObjects.ToDocument(record);
        var isDecline = response.Pods.Count == 0;
        document["status"] = new JsonObject
        {
            ["phase"] = isDecline ? "Declined" : "Accepted",
            ["tasks"] = response.Pods.Count,
            ["refuseSeconds"] = request.Object.Number("refuseSeconds") ?? (isDecline ? DeclineRefuseSeconds : 0),
        };
        var stored = Encode(document, Offer.Resource);
        _result = WriteSteps.ToObject(document, stored, Offer.Resource);
        _transaction.Clear();
        _transaction.Add(Transaction.PutIf(record.Key, record.Modified, stored));
        return isDecline || TryAddPods(request, offer) ? _transaction.Build() : null;
    }

    /// <returns>False if some pods need asynchronous admission first.</returns>
    private bool TryAddPods(AdmissionRequest request, Offer offer)
    {
        _creations ??= CreationsFor(offer, request.View);
        foreach (var creation in _creations)
        {
            if (creation.Prepare(request.View) is { } transaction) _transaction.Add(transaction);
            if (creation.Rejection is { } rejection) throw rejection;
            request.LockKey ??= creation.LockKey;
        }

        NeedsAsyncAdmission = _creations.Exists(creation => creation.NeedsAsyncAdmission);
        if (NeedsAsyncAdmission) return false;
        OfferCapacity.RequireFit(offer, _creations.ConvertAll(creation => creation.Created.As<Pod>()));
        Warnings.AddRange(_creations.SelectMany(creation => creation.Request.Warnings).Distinct());
        return true;
    }

    private List<Creation> CreationsFor(Offer offer, StoreView view)
    {
        var framework = Context.Find(view, new(Framework.Resource, key.Namespace, offer.Spec.Framework))
            ?? throw Ended($"framework \"{offer.Spec.Framework}\" was deleted");
        var owner = OwnerReference.To(StoredObjects.ToObject(Framework.Resource, framework).As<Framework>());
        var pods = response.Pods.Select(pod => (JsonObject)pod.DeepClone()).ToList();
        OfferCapacity.Assign(offer, pods);
        return pods.ConvertAll(pod =>
        {
            var metadata = pod.Metadata();
            metadata.ObjectOrNew("labels")[Framework.Label] = offer.Spec.Framework;
            metadata.ObjectOrNew("annotations")[Offer.Annotation] = key.Name;
            metadata["ownerReferences"] ??=
                new JsonArray(JsonSerializer.SerializeToNode(owner, KindJson.OwnerReference));
            return new Creation(Admission, Pod.Resource, key.Namespace, null, () => (JsonObject)pod.DeepClone(),
                options with { Warnings = [] })
            {
                OfferTransaction = _transaction,
            };
        });
    }

    private ApiException Ended(string cause) =>
        ApiErrors.Conflict(Offer.Resource, key.Name, $"{cause}; wait for the next offer");
}
