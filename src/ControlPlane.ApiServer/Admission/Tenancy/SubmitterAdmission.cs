using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>Records who submitted work that runs to completion. What a controller creates inherits that.</summary>
/// <remarks>A schedule passes on no submitter, since a colleague of its creator can edit what it runs.</remarks>
internal sealed class SubmitterAdmission(StoredValueValidator values) : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) => target.CreatesObject
        && (target.Resource == Pod.Resource || target.Resource == Job.Resource
            || target.Resource == WorkflowRun.Resource);

    public override void Mutate(AdmissionRequest request)
    {
        if (request.OfferTransaction is not null) return;
        if (PodWorks.Of(request.Object.Object("spec")) == PodWork.Service) return;
        var submitter = request.Caller.IsIn(Caller.Masters) ? InheritedBy(request) : NameOf(request.Caller);
        if (submitter.Length == 0) return;
        request.Object!.Metadata().ObjectOrNew("annotations")[Queue.SubmitterAnnotation] = submitter;
    }

    // Whoever can edit a namespace can create any number of ServiceAccounts in it.
    private static string NameOf(Caller caller) =>
        caller.Name.Split(':') is ["system", "serviceaccount", var home, _]
            ? $"system:serviceaccounts:{home}" : caller.Name;

    private string InheritedBy(AdmissionRequest request)
    {
        var owner = request.Object.Items("metadata", "ownerReferences")
            .FirstOrDefault(one => one.Flag("controller") == true);
        var resource = request.Resource == Pod.Resource ? Job.Resource : WorkflowRun.Resource;
        if (owner.Text("kind") != resource.Kind.Kind || owner.Text("name") is not { Length: > 0 } name) return "";
        if (request.View.Find(resource, request.Namespace, name) is not { } record) return "";
        if (values.Check(resource, record) is not { } valid) return "";
        var metadata = JsonNode.Parse(MetadataReader.Slice(valid.Value.Span));
        return metadata.Text("uid") == owner.Text("uid") ? metadata.Text("annotations", Queue.SubmitterAnnotation) : "";
    }
}
