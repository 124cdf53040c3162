using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Requires of a DatabaseServer's writer what its controller does for them, and rejects the writes of earlier clients
/// that would damage its data (ADR 244).
/// </summary>
internal sealed class DatabaseAdmission(IAuthorizer authorizer) : AdmissionPlugin
{
    private const string OwnGroup = "controlplane.dev";

    private static readonly string[] Writing = ["get", "create", "update", "delete"];

    // The rows of pods and ConfigMaps include the rules of Patroni's Role.
    private static readonly (string Group, string Resource, string? Subresource, string[] Verbs)[] Permissions =
    [
        ("apps", "statefulsets", null, Writing),
        ("", "persistentvolumeclaims", null, Writing),
        ("", "secrets", null, Writing),
        ("", "services", null, Writing),
        ("networking.k8s.io", "networkpolicies", null, Writing),
        ("", "serviceaccounts", null, Writing),
        ("policy", "poddisruptionbudgets", null, Writing),
        ("", "configmaps", null, [.. Writing, "list", "watch", "patch"]),
        ("", "pods", null, [.. Writing, "list", "watch", "patch"]),
        ("", "pods", "exec", ["create"]),
        (OwnGroup, "volumebackups", null, ["create"]),
    ];

    public override bool Handles(in AdmissionTarget target) => (target.Resource.Group, target.Resource.Plural) switch
    {
        (OwnGroup, "databaseservers") => true,
        ("", "persistentvolumeclaims") => target.CreatesObject || target.Operation == AdmissionOperation.Update,
        (OwnGroup, "volumerestores") or ("coordination.k8s.io", "leases") => target.CreatesObject,
        _ => false,
    };

    public override void Validate(AdmissionRequest request)
    {
        var plural = request.Resource.Plural;
        if (plural == "databaseservers") CheckServer(request);
        else if (plural == "volumerestores") CheckRestore(request);
        else if (plural == "leases") CheckLock(request);
        else if (Sets(request, DatabaseAnnotations.DeleteAfter) || Sets(request, DatabaseAnnotations.Upgrade))
        {
            RequirePermissions(request);
        }
    }

    private static bool Sets(AdmissionRequest request, string annotation) =>
        request.Object.TextOrNull("metadata", "annotations", annotation) is { } value
        && value != request.OldObject.TextOrNull("metadata", "annotations", annotation);

    private void CheckServer(AdmissionRequest request)
    {
        if (request.Subresource is not null && !request.Caller.IsIn(Caller.Masters))
        {
            throw ApiErrors.Forbidden(request.Resource, request.Name,
                "its status directs the controller, so only the server writes it; set spec.request instead");
        }

        RequirePermissions(request);
        if (request.Object.Object("spec", "request") is not { } wanted) return;
        if (JsonNode.DeepEquals(wanted, request.OldObject.At("spec", "request"))) return;
        var action = wanted.Text("action");
        if (action != DatabaseAction.Apply && wanted.Text("token") != request.OldObject.Text("status", "requestToken"))
        {
            request.Warnings.Add("spec.request: has no effect: its token is not the current status.requestToken");
        }

        if (action != DatabaseAction.Restore) return;
        var source = wanted.Text("backupNamespace") is [_, ..] other ? other : request.Namespace;
        var caller = request.Caller;
        authorizer.Require(caller, new("create", OwnGroup, "volumerestores", null, request.Namespace, null, ""));
        authorizer.Require(caller, new("get", OwnGroup, "volumebackups", "data", source, wanted.Text("backup"), ""));
    }

    private void RequirePermissions(AdmissionRequest request)
    {
        foreach (var (group, resource, subresource, verbs) in Permissions)
        {
            foreach (var verb in verbs)
            {
                var access = new AccessRequest(verb, group, resource, subresource, request.Namespace, null, "");
                authorizer.Require(request.Caller, access);
            }
        }
    }

    // A member does not start on a volume that was replaced behind Patroni's back.
    private static void CheckRestore(AdmissionRequest request)
    {
        var spec = request.Object.Object("spec");
        if (spec.Flag("replace") != true || spec.Text("claim").Split(".postgres-") is not [var stem, _]) return;
        if (Find(request, DatabaseServer.Resource, $"{stem}-postgres") is null) return;
        var pod = Find(request, StatefulSet.Resource, $"{stem}-postgres").Object("spec", "template");
        if (pod.At("metadata", "labels", DatabaseMembers.MemberLabel) is null) return;
        var config = Find(request, ConfigMap.Resource, $"{stem}-postgres-config");
        if (config.At("data", DatabaseMembers.RestoreKey) is not null) return;
        throw ApiErrors.Forbidden(request.Resource, request.Name, "the claim is that of a replicated database; with "
            + $"this release's client, run: controlplane app db restore postgres -a {stem}");
    }

    private static void CheckLock(AdmissionRequest request)
    {
        if (request.Name.Split('.') is not [var app, "release"]) return;
        if (request.Object.At("metadata", "annotations", DatabaseAnnotations.Delegated) is not null) return;
        foreach (var name in (string[])[$"{app}-postgres", $"{app}-redis"])
        {
            var stage = Find(request, DatabaseServer.Resource, name).TextOrNull("status", "operation", "stage");
            if (stage is null or DatabaseStage.Converging) continue;
            throw ApiErrors.Forbidden(request.Resource, request.Name,
                $"the cluster is changing databaseserver/{name}; try again once that has ended, or upgrade the client");
        }
    }

    private static JsonObject? Find(AdmissionRequest request, ResourceDescriptor resource, string name) =>
        request.View.Find(resource, request.Namespace, name) is { } record ? StoredObjects.ToDocument(record) : null;
}
