using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Runs the admission rules and warnings of the object's own kind.</summary>
internal sealed class KindAdmission(PipelineContext context) : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) =>
        target.CreatesObject || target.Operation == AdmissionOperation.Update;

    // No kind has rules about other objects for a status update.
    public override bool BlocksFastPath(StoreView view, in AdmissionTarget target) => false;

    public override void Mutate(AdmissionRequest request)
    {
        var isNew = request.OldObject is null;
        if (isNew && request.Resource is { Plural: "pods", Group: "" }) SingletonAdmission.Mark(request, context);
        KindTable.RulesOf(request.Resource).Admit(request.Object!, isNew, SurroundingsOf(request, context.NodeLoss));
    }

    public override void Validate(AdmissionRequest request)
    {
        if (request.Subresource is not null) return;
        KindTable.RulesOf(request.Resource).Warn(request.Object!, request.Warnings);
        if (request.Resource.Custom is not null)
        {
            MetadataValidation.WarnAboutFinalizers(request.Object!, request.OldObject, request.Warnings);
        }

        new NodeFeatureWarnings(request.View, request.Warnings).Add(request.Object!, request.Resource);
        ClusterFeatureWarnings.Add(request);
    }

    private static Surroundings SurroundingsOf(AdmissionRequest request, NodeLossTimes nodeLoss)
    {
        var view = request.View;
        var isPod = request.Resource is { Plural: "pods", Group: "" };
        var unreachableSeconds =
            isPod ? FastRecovery.TolerationSeconds(request.Object!, nodeLoss) : nodeLoss.UnreachableTolerationSeconds;
        return new(Find, Having, nodeLoss.NotReadyTolerationSeconds, unreachableSeconds)
        {
            BeforeWebhooks = request.BeforeWebhooks,
        };

        JsonObject? Find(ResourceDescriptor resource, string? @namespace, string name) =>
            view.Find(resource, @namespace, name) is { } record ? StoredObjects.ToDocument(record) : null;

        IEnumerable<JsonObject> Having(ResourceDescriptor resource, ReadOnlyMemory<byte> text)
        {
            var prefix = ObjectKeys.Prefix(resource, null);
            foreach (var record in view.Range(prefix, ObjectKeys.EndOf(prefix)))
            {
                if (record.Value.Span.IndexOf(text.Span) >= 0) yield return StoredObjects.ToDocument(record);
            }
        }
    }
}
