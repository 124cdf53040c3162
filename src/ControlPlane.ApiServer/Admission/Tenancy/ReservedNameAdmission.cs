using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>
/// Enforces <see cref="ReservedNames"/>. It must precede the plug-ins that set reserved annotations, because it removes
/// those that a new object brings along.
/// </summary>
internal sealed class ReservedNameAdmission : AdmissionPlugin
{
    private const string LastApplied = "kubectl.kubernetes.io/last-applied-configuration";

    public override bool Handles(in AdmissionTarget target)
    {
        var resource = target.Resource;
        return target.Operation != AdmissionOperation.Connect && target.Subresource != "eviction"
            && (ReservedNames.Annotations.Any(row => row.Resource == resource)
                || ReservedNames.Records.Any(row => row.Resource == resource));
    }

    // A status patch without its spec still passes Mutate, and the other fast paths cannot change annotations.
    public override bool BlocksFastPath(StoreView view, in AdmissionTarget target) => false;

    public override void Mutate(AdmissionRequest request)
    {
        if (request.Object is null) return;
        foreach (var row in ReservedNames.Annotations)
        {
            if (row.Resource != request.Resource) continue;
            var value = ValueOf(request.Object, row);
            if (value == ValueOf(request.OldObject, row)) continue;
            if (request.Target.CreatesObject) AdmitNew(request, row);
            else AdmitChange(request, row, value);
        }
    }

    public override void Validate(AdmissionRequest request)
    {
        if (ReservedNames.RecordOf(request) is not { } record) return;
        if (!request.Caller.IsIn(Caller.Masters)) RequireUnchanged(request, record);
        if (record.IsKept && request.Target.Operation == AdmissionOperation.Delete) RequireForce(request, record);
    }

    private static void RequireForce(AdmissionRequest request, ReservedRecord record)
    {
        if (request.IsForcedDeletion) return;
        throw ApiErrors.Forbidden(request.Resource, request.Name, $"it holds {record.Content}, which the cluster "
            + "needs. To delete it anyway, run: kubectl delete configmap -n kube-system "
            + $"{request.Name} --force --grace-period=0");
    }

    private static void RequireUnchanged(AdmissionRequest request, ReservedRecord record)
    {
        if ((record.Writer == ReservedFor.Creator && request.Target.CreatesObject)
            || JsonNode.DeepEquals(ContentOf(request.Object), ContentOf(request.OldObject)))
        {
            return;
        }

        throw ApiErrors.Forbidden(request.Resource, request.Name, $"it holds {record.Content}, so only "
            + $"{Caller.Masters} may write it, whatever a role grants; use an administrator's kubeconfig");
    }

    // Removed instead of rejected, so that an exported object can be created again. The server is not exempt, because
    // controllers copy a pod's annotations from a user's template.
    private static void AdmitNew(AdmissionRequest request, ReservedAnnotation row)
    {
        var isAllowed = row.Writer switch
        {
            ReservedFor.Creator => true,
            ReservedFor.Scheduler => request.OfferTransaction is not null,
            ReservedFor.Agent => request.Caller.IsIn(Caller.Nodes) || request.Caller.IsIn(Caller.Masters),
            _ => false,
        };
        if (isAllowed) return;
        var annotations = request.Object.Object("metadata", "annotations")!;
        annotations.Remove(row.Name);
        if (annotations.Count == 0) request.Object!.Metadata().Remove("annotations");
        if (!request.IsMutated) request.Warnings.Add($"{PathOf(row)}: has no effect: the system sets it");
    }

    private static void AdmitChange(AdmissionRequest request, ReservedAnnotation row, string? value)
    {
        var isAdministrator = request.Caller.IsIn(Caller.Masters);
        if (row.Writer == ReservedFor.Creator) throw Invalid("field is immutable");
        if (row.Writer == ReservedFor.Scheduler && request.Subresource == "binding") return;
        if (row.Writer == ReservedFor.Agent && (isAdministrator || request.Caller.IsIn(Caller.Nodes))) return;
        if (value is null)
        {
            // A client that replaces an object with its original manifest omits the annotation.
            request.Object!.Metadata().ObjectOrNew("annotations")[row.Name] = ValueOf(request.OldObject, row);
            request.Warnings.Add($"{PathOf(row)}: cannot be removed: the system sets it");
        }
        else if (row.IsFinal)
        {
            throw Invalid("it is set when the pod is placed, and cannot change; recreate the pod");
        }
        else if (!isAdministrator)
        {
            throw Invalid("only the system or an administrator may change it; leave it as it is");
        }

        ApiException Invalid(string detail)
        {
            var errors = new FieldErrors();
            errors.Invalid(PathOf(row), Fields.Show(request.Object.At("metadata", "annotations", row.Name)), detail);
            return ApiErrors.Invalid(request.Resource.Kind, request.Name, errors);
        }
    }

    private static string PathOf(ReservedAnnotation row) => $"metadata.annotations[{row.Name}]";

    private static string? ValueOf(JsonObject? document, ReservedAnnotation row) =>
        document.At("metadata", "annotations", row.Name) is { } value ? value.Text() : null;

    // Omits what applying an unchanged manifest adds.
    private static JsonObject? ContentOf(JsonObject? document)
    {
        if (document?.DeepClone() is not JsonObject copy) return null;
        copy.Metadata().Remove("managedFields");
        copy.Metadata().ObjectOrNew("annotations").Remove(LastApplied);
        return copy;
    }
}
