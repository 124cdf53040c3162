using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Ensures that the names of a CustomResourceDefinition are unique within its group.</summary>
internal sealed class DefinitionNameAdmission(PipelineContext context) : AdmissionPlugin
{
    private static readonly byte[] Start = ObjectKeys.Prefix(CustomResourceDefinition.Resource, null);
    private static readonly byte[] End = ObjectKeys.EndOf(Start);

    public override bool Handles(in AdmissionTarget target) => target.Resource == CustomResourceDefinition.Resource
        && target.Operation is AdmissionOperation.Create or AdmissionOperation.Update;

    public override void Commit(AdmissionRequest request)
    {
        request.Require(Admit(request.Object!, context.Values, request.View, context.Now));
        request.LockKey = "/definitions";
    }

    /// <summary>Sets the accepted names in the definition's status.</summary>
    /// <returns>The comparison that guarantees they are still free at commit.</returns>
    private static Compare Admit(JsonObject definition, StoredValueValidator values, StoreView view, DateTimeOffset now)
    {
        var name = definition.Text("metadata", "name");
        var group = definition.Text("spec", "group");
        // A definition is named "plural.group".
        var suffix = Encoding.UTF8.GetBytes($".{group}");
        var others = view.Range(Start, End).Where(record => record.Key.Span.EndsWith(suffix))
            .Select(record => values.Check(CustomResourceDefinition.Resource, record)).OfType<Record>()
            .Select(record => new DefinitionOutline(record.Value).Document)
            .Where(other => other.Text("spec", "group") == group && other.Text("metadata", "name") != name);
        NameClaims.UpdateStatus(definition, others, now);
        return new Compare.ModifiedRevision(Start, Comparison.Less, view.Revision.Next) { End = End };
    }
}
