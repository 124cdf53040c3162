using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>
/// Requires the verb <c>use</c> on both queues to move a namespace from one to the other. Otherwise the right to label
/// a namespace would be enough to take production's share or to escape a limit.
/// </summary>
internal sealed class QueueAssignmentAdmission(IAuthorizer authorizer) : AdmissionPlugin
{
    // The status and finalize subresources can change labels too.
    public override bool Handles(in AdmissionTarget target) => target.Resource == Namespace.Resource
        && target.Operation is AdmissionOperation.Create or AdmissionOperation.Update;

    public override void Validate(AdmissionRequest request)
    {
        var before = QueueOf(request.OldObject);
        var after = QueueOf(request.Object);
        if (before == after) return;
        foreach (var queue in request.OldObject is null ? [after] : (string[])[before, after])
        {
            var access = new AccessRequest("use", Queue.Resource.Group, Queue.Resource.Plural, null, null, queue, "");
            if (authorizer.Allows(request.Caller, access)) continue;
            throw ApiErrors.Forbidden(Namespace.Resource, request.Name,
                $"User \"{request.Caller.Name}\" cannot change the label {Queue.NamespaceLabel}: that needs the verb "
                    + $"\"use\" on queue \"{queue}\"; ask an administrator to move the namespace");
        }
    }

    private static string QueueOf(JsonObject? document) =>
        document.TryGetText(out var queue, "metadata", "labels", Queue.NamespaceLabel) ? queue : Queue.DefaultName;
}
