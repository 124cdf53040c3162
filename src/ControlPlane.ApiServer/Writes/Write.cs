using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Conversion;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Telemetry;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// A write executed by <see cref="WriteLoop"/>. Every verb passes the same stages: build, mutate, validate, commit.
/// Subclasses supply their part of each stage and expose the result (ADR 91).
/// </summary>
/// <param name="warnings">Warnings for the client. Those of a discarded attempt are removed.</param>
internal abstract class Write(AdmissionChain admission, List<string> warnings)
{
    private readonly int _warningCount = warnings.Count;
    private AsyncOutcome? _admitted;
    private WriteConversion? _conversion;

    /// <summary>The error, or null if the write succeeded or was a no-op.</summary>
    public ApiException? Rejection { get; set; }

    /// <summary>The revision that the write created, or 0 if nothing was stored.</summary>
    public long Revision { get; set; }

    /// <summary>The lock to hold while committing, or null. See <see cref="AdmissionRequest.LockKey"/>.</summary>
    public string? LockKey { get; private set; }

    /// <summary>The space that the last attempt's transaction needs.</summary>
    public SpaceClaim Space { get; private set; }

    /// <summary>Whether the last attempt stopped because <see cref="AdmitAsync"/> must run first.</summary>
    public bool NeedsAsyncAdmission { get; protected set; }

    /// <summary>True for the server's own follow-up to a write that external services have already admitted.</summary>
    public bool SkipsAsyncAdmission { get; init; }

    /// <summary>Whether the write renews a Lease, and is therefore batched with others.</summary>
    public virtual bool IsRenewal => false;

    /// <summary>The stored object that <see cref="Prepare"/> parses whatever the request's size, or null.</summary>
    public virtual ResourceKey? StoredKey => null;

    protected AdmissionChain Admission => admission;

    protected PipelineContext Context => admission.Context;

    protected List<string> Warnings => warnings;

    private WriteConversion Conversion => _conversion ??= new(Context.Conversions);

    /// <summary>
    /// Runs the synchronous stages of one attempt against a view. On rejection, sets <see cref="Rejection"/>.
    /// </summary>
    /// <returns>The transaction, conditional on the state that it read, or null if there is nothing to store.</returns>
    public Transaction? Prepare(StoreView view)
    {
        using var span = WriteTraces.Start("admission");
        Reset();
        try
        {
            if (TryFastPath(view, out var transaction))
            {
                if (transaction is not null) Space = SpaceClaims.OfReport(transaction, view);
                return transaction;
            }

            var request = BuildRequest(view);
            admission.Mutate(request);
            var isAdmitted = SkipsAsyncAdmission || TryReuseAdmission(request);
            if (!isAdmitted && (NeedsAsyncAdmission = admission.NeedsAsync(request))) return null;
            RunValidation(request);
            if (!isAdmitted && (NeedsAsyncAdmission = admission.NeedsAsync(request))) return null;
            transaction = Commit(request);
            LockKey = request.LockKey;
            if (request.DryRun || transaction is null) return null;
            transaction = request.Complete(transaction);
            Space = SpaceClaims.Of(request, transaction, isDeletion: this is Deletion);
            return transaction;
        }
        catch (ApiException rejection)
        {
            Rejection = rejection;
            return null;
        }
        catch (ConversionPendingException)
        {
            NeedsAsyncAdmission = true;
            return null;
        }
    }

    /// <summary>
    /// Runs the asynchronous stages and keeps their outcome for as long as the stored object is unchanged. On
    /// rejection, sets <see cref="Rejection"/>.
    /// </summary>
    public virtual async Task AdmitAsync(StoreView view, CancellationToken cancellationToken)
    {
        using var span = WriteTraces.Start("webhooks");
        Reset();
        try
        {
            if (_conversion is { IsPending: true })
            {
                await _conversion.CallAsync(cancellationToken);
                return;
            }

            var request = BuildRequest(view);
            admission.Mutate(request);
            var start = warnings.Count;
            await admission.MutateAsync(request, cancellationToken);
            var mutated = (JsonObject?)request.Object?.DeepClone();
            var added = warnings[start..];
            RunValidation(request);
            start = warnings.Count;
            await admission.ValidateAsync(request, cancellationToken);
            _admitted = new(request.OldRevision, mutated, [.. added, .. warnings[start..]]);
        }
        catch (ApiException rejection)
        {
            Rejection = rejection;
        }
        catch (ConversionPendingException)
        {
            // The next call makes the conversion, and the one after it starts again.
            _admitted = null;
        }
    }

    /// <summary>Returns the error for a write that conflicted in every attempt.</summary>
    public abstract ApiException ConflictError();

    /// <summary>
    /// Builds the transaction without the other stages, if <see cref="AdmissionChain.AllowsFastPath"/> permits it.
    /// </summary>
    protected virtual bool TryFastPath(StoreView view, out Transaction? transaction)
    {
        transaction = null;
        return false;
    }

    /// <summary>Reads the stored object and computes the new one. Must modify only its own copies.</summary>
    protected internal abstract AdmissionRequest Build(StoreView view);

    /// <summary>Checks preconditions, sets server-managed fields and validates the mutated object.</summary>
    protected internal abstract void Validate(AdmissionRequest request);

    /// <summary>Runs the plug-ins' commit stage and builds the transaction on the object itself.</summary>
    /// <returns>Null for a no-op.</returns>
    protected internal abstract Transaction? Commit(AdmissionRequest request);

    /// <summary>Returns a record that passed validation in the request's version, by webhook if need be.</summary>
    protected Record InRequestVersion(Record record, StoreView view, ResourceDescriptor resource) =>
        ConversionWebhooks.Apply(resource) ? Conversion.FromStorage(view.Get(record.Key.Span)!, resource) : record;

    /// <summary>Encodes a document in its storage version, by webhook if need be.</summary>
    protected byte[] Encode(JsonObject document, ResourceDescriptor resource) => ConversionWebhooks.Apply(resource)
        ? WriteSteps.Encode(Conversion.Convert(document, VersionConversion.StoredAs(resource)),
            VersionConversion.StoredAs(resource))
        : WriteSteps.Encode(document, resource);

    private AdmissionRequest BuildRequest(StoreView view)
    {
        var request = Build(view);
        if (ConversionWebhooks.Apply(request.Resource)) request.Conversion = Conversion;
        return request;
    }

    private void Reset()
    {
        warnings.RemoveRange(_warningCount, warnings.Count - _warningCount);
        Rejection = null;
        LockKey = null;
        NeedsAsyncAdmission = false;
    }

    private void RunValidation(AdmissionRequest request)
    {
        admission.Allocate(request);
        Validate(request);
        admission.Validate(request);
    }

    private bool TryReuseAdmission(AdmissionRequest request)
    {
        if (_admitted?.OldRevision != request.OldRevision) return false;
        request.Object = (JsonObject?)_admitted.Object?.DeepClone();
        warnings.AddRange(_admitted.Warnings);
        return true;
    }

    private sealed record AsyncOutcome(long OldRevision, JsonObject? Object, List<string> Warnings);
}
