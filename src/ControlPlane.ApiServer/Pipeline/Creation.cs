using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Pipeline;

/// <summary>Creates an object: "put if absent, in a namespace that is still as admitted".</summary>
/// <param name="name">The name that the request is about. Null: the document says it.</param>
/// <param name="document">Gives a fresh copy of what was sent, once an attempt.</param>
internal sealed class Creation(
    PipelineContext context,
    ResourceDescriptor resource,
    string? @namespace,
    string? name,
    Func<JsonObject> document,
    WriteRequest request) : Write(request.Warnings)
{
    private ResourceObject? _answer;

    /// <summary>The object as it was created, or would be.</summary>
    public ResourceObject Created => _answer!.At(Revision);

    public WriteRequest Request => request;

    public override ApiException Overtaken() => ApiErrors.TooManyRequests(
        $"{resource.QualifiedName} \"{_answer!.Name}\" was not created: its namespace"
            + " changes all the time; try again", 1);

    protected override Transaction? Prepare(StoreView view)
    {
        var definition = resource.Custom is null ? null : Define(view);
        var draft = new Draft(resource, document(), request) { Namespace = @namespace, Name = name };
        var stored = WriteSteps.Run(context, draft, view);
        _answer = WriteSteps.ToObject(draft.Document, stored, resource);
        var key = ObjectKeys.Of(resource, @namespace, _answer.Name);
        if (view.Get(key) is not null) throw ApiErrors.AlreadyExists(resource, _answer.Name);
        var owner = request.OwnerVersion is { } version
            ? OwnerPrecondition.Of(context, view, draft, version)
            : null;
        var charges = QuotaAdmission.Charge(context.Values, view, resource, @namespace, null, draft.Document);
        Turn = draft.Condition is not null ? ServiceAdmission.Turn : charges.Count > 0 ? @namespace : null;
        // A create that has not seen the new quota must begin again.
        if (KindTable.RulesOf(resource).CountsItsNamespace)
        {
            charges = [.. charges, Replacement.Touching(draft.Home!)];
        }

        if (definition is not null) charges = [.. charges, Replacement.Unchanged(definition)];
        return request.DryRun ? null : PutIfAbsent(key, stored, draft, owner).With(charges);
    }

    // The kind as it is defined now. The definition is compared when the object is stored: otherwise one could slip in
    // while the kind is deleted.
    private Record Define(StoreView view)
    {
        (resource, var definition, var isTerminating) = context.Kinds.Find(resource, view);
        return isTerminating
            ? throw ApiErrors.MethodNotAllowed(
                "create not allowed while custom resource definition is terminating")
            : definition;
    }

    // The namespace is compared too: otherwise an object could slip in while its namespace is deleted, and stay for
    // ever.
    private static Transaction PutIfAbsent(byte[] key, byte[] stored, Draft draft, Compare? owner)
    {
        var compares = ImmutableArray.CreateBuilder<Compare>(3);
        compares.Add(new Compare.ModifiedRevision(key, Comparison.Equal, Store.Revision.Zero));
        if (draft.Home is { } home)
        {
            compares.Add(new Compare.ModifiedRevision(home.Key, Comparison.Equal, home.Modified));
        }

        if (draft.Condition is { } condition) compares.Add(condition);
        if (owner is not null) compares.Add(owner);
        return new Transaction(compares.DrainToImmutable(), [new Operation.Put(key, stored, LeaseId.None)], []);
    }
}
