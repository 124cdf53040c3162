using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>
/// A held cluster calls no admission webhook, because its pod waits, and one outside serves the original (ADR 245).
/// The writes of a recovery skip them. For any other, they count as unreachable.
/// </summary>
internal static class HeldWebhooks
{
    private const string MembersSuffix = "-members";

    public static bool AreSkippedBy(AdmissionRequest request)
    {
        if (!HoldAdmission.IsHeld(request.View)) return false;
        var caller = request.Caller;

        // Any other pod would start after the hold without having been mutated or validated.
        if (request.Resource == Pod.Resource && request.Target.CreatesObject)
        {
            return caller.IsIn(Caller.Masters) && IsOfDatabase(request, request.Object);
        }

        return caller.IsIn(Caller.Masters) || caller.IsIn(Caller.Nodes) || IsElection(request);
    }

    // Patroni stores its state in ConfigMaps, and in the metadata of its pods.
    private static bool IsElection(AdmissionRequest request)
    {
        if (request.Caller.Name.Split(':') is not ["system", "serviceaccount", var team, var account]) return false;
        if (team != request.Namespace || !account.EndsWith(MembersSuffix, StringComparison.Ordinal)) return false;
        var server = account[..^MembersSuffix.Length];
        if (Find(request, DatabaseServer.Resource, server) is null) return false;
        if (!request.Name.StartsWith($"{server}-", StringComparison.Ordinal)) return false;
        return request.Resource == ConfigMap.Resource || (request.Resource == Pod.Resource
            && request.OldObject is { } old && JsonNode.DeepEquals(old["spec"], request.Object?["spec"]));
    }

    private static bool IsOfDatabase(AdmissionRequest request, JsonObject? pod)
    {
        var owned = OwnerOf(request, pod, StatefulSet.Resource) ?? pod;
        return OwnerOf(request, owned, DatabaseServer.Resource) is not null;
    }

    private static JsonObject? OwnerOf(AdmissionRequest request, JsonObject? owned, ResourceDescriptor resource)
    {
        var owners =
            from reference in owned.Items("metadata", "ownerReferences")
            let owner = Find(request, resource, reference.Text("name"))
            where owner is not null && owner.Text("metadata", "uid") == reference.Text("uid")
            select owner;
        return owners.FirstOrDefault();
    }

    private static JsonObject? Find(AdmissionRequest request, ResourceDescriptor resource, string name) =>
        request.View.Find(resource, request.Namespace, name) is { } record ? StoredObjects.ToDocument(record) : null;
}
