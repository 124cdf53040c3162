using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Admission.PodSecurity;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>Warns about fields that only annotate audit events, if this server has no audit log.</summary>
internal sealed class AuditWarnings(Func<bool> hasAuditLog) : AdmissionPlugin
{
    private const string Label = SecurityPolicy.LabelPrefix + "audit";

    public override bool Handles(in AdmissionTarget target) => target.WritesObject
        && (target.Resource == Namespace.Resource || target.Resource.Group == Registrations.Group);

    public override void Validate(AdmissionRequest request)
    {
        if (hasAuditLog()) return;
        if (request.Object.Count("spec", "auditAnnotations") > 0) Warn("spec.auditAnnotations:");
        if (request.Object.Texts("spec", "validationActions").Contains("Audit")) Warn("spec.validationActions: Audit");
        if (request.Resource == Namespace.Resource
            && request.Object.Text("metadata", "labels", Label) is not ("" or "privileged") and var level
            && level != request.OldObject.Text("metadata", "labels", Label))
        {
            Warn($"metadata.labels[{Label}]:");
        }

        void Warn(string subject) =>
            request.Warnings.Add($"{subject} has no effect until the servers are started with --audit-log-path");
    }
}
