using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.DynamicAdmission;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Enforces the <see cref="ClusterHold"/>, and keeps any request from creating one.</summary>
internal sealed class HoldAdmission(PipelineContext context) : AdmissionPlugin
{
    // Every write of a pod looks it up several times.
    private static readonly byte[] StoreKey = ObjectKeys.Of(ClusterHold.Key);

    public override bool Handles(in AdmissionTarget target) => (target.Resource.Group, target.Resource.Plural) switch
    {
        ("", "pods") => target.WritesObject,
        ("", "nodes") => target.Operation is AdmissionOperation.Create or AdmissionOperation.Update,
        ("", "configmaps") or ("networking.k8s.io", "networkpolicies") => true,
        _ => false,
    };

    public static bool IsHeld(StoreView view) => Find(view) is not null;

    public override bool BlocksFastPath(StoreView view, in AdmissionTarget target) => IsHeld(view);

    public override void Mutate(AdmissionRequest request)
    {
        if (request.Resource != Pod.Resource || !request.Target.CreatesObject || Find(request.View) is null) return;
        if (request.Object.Text("spec", "nodeName") != "") throw Forbidden(request, "a pod cannot name its node");
        if (IsGated(request.Object)) return;
        var gates = request.Object!.ObjectOrNew("spec")["schedulingGates"] ??= new JsonArray();
        gates.AsArray().Add((JsonNode)new JsonObject { ["name"] = ClusterHold.Gate });
    }

    public override void Validate(AdmissionRequest request)
    {
        var isSystem = request.Resource == ConfigMap.Resource && request.Namespace == ClusterHold.Key.Namespace;
        if (isSystem && request.Name == ClusterHold.Key.Name) CheckRecord(request);
        if (Find(request.View) is not { } hold) return;
        if (isSystem && request.Name == ClusterFeature.Key.Name && SetsFloatingAddress(request))
        {
            throw Forbidden(request, "no node may claim a floating address");
        }

        if (request.Caller.IsIn(Caller.Masters)) return;
        if (request.Resource == Node.Resource) CheckNode(request, hold);
        var liftsGate = request.Resource == Pod.Resource && IsGated(request.OldObject) && !IsGated(request.Object);
        var changesPolicy = request.Resource.Plural == "networkpolicies" && request.Name == ClusterHold.PolicyName;
        if (liftsGate || changesPolicy) throw Forbidden(request, "only the server may change this");
    }

    // Otherwise a gate could be stored after the leader has lifted all others.
    public override void Commit(AdmissionRequest request)
    {
        if (request.Resource != Pod.Resource || !request.Target.CreatesObject || Find(request.View) is null) return;
        request.Include(Replacement.Unchanged(request.View.Get(StoreKey)!));
    }

    // A host that has survived keeps its pods. No other may start them.
    private void CheckNode(AdmissionRequest request, JsonObject hold)
    {
        var isPrepared = hold.At("data", ClusterHold.SinceKey) is not null;
        if (!isPrepared || (request.OldObject is null && HasPods(request)))
        {
            throw ApiErrors.ServiceUnavailable("the leader is still deleting pods of the backup; try again");
        }

        if (request.OldObject is null || AgentOf(request.Object) == AgentOf(request.OldObject)) return;
        throw ApiErrors.Forbidden(request.Resource, request.Name, "the cluster is held, and its backup has this node "
            + $"on another host. If that is lost, first run: controlplane delete node {request.Name}");
    }

    private static string AgentOf(JsonObject? node) => node.Text("metadata", "annotations", Node.AgentAnnotation);

    private bool HasPods(AdmissionRequest request) => context.Documents(request.View, Pod.Resource).Any(pod =>
        pod.Text("spec", "nodeName") == request.Name
        && pod.Text("status", "phase") is not (PodPhase.Succeeded or PodPhase.Failed));

    private static void CheckRecord(AdmissionRequest request)
    {
        if (!ClusterHold.IsIn(request.OldObject))
        {
            if (!ClusterHold.IsIn(request.Object)) return;
            throw ApiErrors.Forbidden(request.Resource, request.Name, "only a restore can hold a cluster");
        }

        // The command that releases schedules must not skip the check that the original has stopped.
        if (request.Object is null || !request.Caller.IsIn(Caller.Masters))
        {
            throw Forbidden(request, "it holds more than schedules");
        }
    }

    private static bool SetsFloatingAddress(AdmissionRequest request) =>
        request.Object.Text("data", ClusterSettings.FloatingAddressKey) is not ("" or "none") and var address
        && address != request.OldObject.Text("data", ClusterSettings.FloatingAddressKey);

    private static bool IsGated(JsonObject? pod) =>
        pod.Items("spec", "schedulingGates").Any(gate => gate.Text("name") == ClusterHold.Gate);

    private static ApiException Forbidden(AdmissionRequest request, string reason) =>
        ApiErrors.Forbidden(request.Resource, request.Name, $"{reason}, because {ClusterHold.Message}");

    private static JsonObject? Find(StoreView view)
    {
        if (view.Get(StoreKey) is not { } record) return null;
        var document = StoredObjects.ToDocument(record);
        return ClusterHold.IsIn(document) ? document : null;
    }
}
