using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// Creates an object, on the condition that its key is absent and its namespace is unchanged since admission.
/// </summary>
/// <param name="name">The name in the request path, or null to use the document's.</param>
/// <param name="document">Returns a new copy of the request body for each attempt.</param>
internal sealed class Creation(
    PipelineContext context,
    ResourceDescriptor resource,
    string? @namespace,
    string? name,
    Func<JsonObject> document,
    WriteRequest request) : Write(request.Warnings)
{
    private ResourceObject? _result;

    /// <summary>The created object, or the result of a dry run.</summary>
    public ResourceObject Created => _result!.At(Revision);

    public WriteRequest Request => request;

    public override ApiException ConflictError() => ApiErrors.TooManyRequests(
        $"{resource.QualifiedName} \"{_result!.Name}\" was not created: its namespace"
            + " is being modified concurrently; try again", 1);

    protected override Transaction? BuildTransaction(StoreView view)
    {
        var definition = resource.Custom is null ? null : ResolveDefinition(view);
        var draft = new Draft(resource, document(), request) { Namespace = @namespace, Name = name };
        var stored = WriteSteps.Run(context, draft, view);
        _result = WriteSteps.ToObject(draft.Document, stored, resource);
        var key = ObjectKeys.Of(resource, @namespace, _result.Name);
        if (view.Get(key) is not null) throw ApiErrors.AlreadyExists(resource, _result.Name);
        var owner = request.OwnerVersion is { } version
            ? OwnerPrecondition.Of(context, view, draft, version)
            : null;
        var charges = QuotaAdmission.Charge(context.Values, view, resource, @namespace, null, draft.Document);
        LockKey = draft.Condition is not null ? ServiceAdmission.LockKey : charges.Count > 0 ? @namespace : null;
        // Touch the namespace, so that concurrent creates that did not see the new quota are retried.
        if (KindTable.RulesOf(resource).CountsItsNamespace)
        {
            charges = [.. charges, Replacement.Touching(draft.NamespaceRecord!)];
        }

        if (definition is not null) charges = [.. charges, Replacement.Unchanged(definition)];
        return request.DryRun ? null : PutIfAbsent(key, stored, draft, owner).With(charges);
    }

    // Resolves the current CRD. The commit compares it, so that no object is created while the CRD is being deleted.
    private Record ResolveDefinition(StoreView view)
    {
        (resource, var definition, var isTerminating) = context.Kinds.Find(resource, view);
        return isTerminating
            ? throw ApiErrors.MethodNotAllowed(
                "create not allowed while custom resource definition is terminating")
            : definition;
    }

    // Compare the namespace too. Otherwise an object created during its deletion would be orphaned.
    private static Transaction PutIfAbsent(byte[] key, byte[] stored, Draft draft, Compare? owner)
    {
        var compares = ImmutableArray.CreateBuilder<Compare>(3);
        compares.Add(new Compare.ModifiedRevision(key, Comparison.Equal, Store.Revision.Zero));
        if (draft.NamespaceRecord is { } home)
        {
            compares.Add(new Compare.ModifiedRevision(home.Key, Comparison.Equal, home.Modified));
        }

        if (draft.Condition is { } condition) compares.Add(condition);
        if (owner is not null) compares.Add(owner);
        return new Transaction(compares.DrainToImmutable(), [new Operation.Put(key, stored, LeaseId.None)], []);
    }
}
