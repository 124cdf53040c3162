using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Requires of a DatabaseServer's writer what its controller does for them (ADR 244).</summary>
internal sealed class DatabaseAdmission(IAuthorizer authorizer) : AdmissionPlugin
{
    private const string OwnGroup = "controlplane.dev", Pin = RecoveryTarget.NamespaceUidAnnotation;

    public override bool Handles(in AdmissionTarget target) => (target.Resource.Group, target.Resource.Plural) switch
    {
        (OwnGroup, "databaseservers") => true,
        ("", "persistentvolumeclaims") => target.CreatesObject || target.Operation == AdmissionOperation.Update,
        (OwnGroup, "volumerestores") => target.CreatesObject,
        _ => false,
    };

    public override void Mutate(AdmissionRequest request)
    {
        if (request.Resource.Plural != "databaseservers" || !request.Target.WritesObject) return;

        // A later namespace with the source's name may be another team's.
        Record(request, Pin, ChangesSource(request) ? SourceUidOf(request) : PinOf(request.OldObject));
        Record(request, DatabaseAnnotations.MayRestart, RestartGrantOf(request));
    }

    public override void Validate(AdmissionRequest request)
    {
        var plural = request.Resource.Plural;
        if (plural == "databaseservers") CheckServer(request);
        else if (plural == "volumerestores") CheckRestore(request);
        else if (Sets(request, DatabaseAnnotations.DeleteAfter) || Sets(request, DatabaseAnnotations.Upgrade))
        {
            RequirePermissions(request);
        }
    }

    private static void Record(AdmissionRequest request, string annotation, string? value)
    {
        if (value is null) request.Object.Object("metadata", "annotations")?.Remove(annotation);
        else request.Object!.Metadata().ObjectOrNew("annotations")[annotation] = value;
    }

    // The controller restarts workloads only for a requester who could do so too.
    private string? RestartGrantOf(AdmissionRequest request)
    {
        var wanted = request.Object.Object("spec", "request");
        var token = wanted.Text("token");
        var isNewRotation = wanted.Text("action") == DatabaseAction.Rotate
            && token == request.OldObject.Text("status", "requestToken")
            && !JsonNode.DeepEquals(wanted, request.OldObject.At("spec", "request"));
        var recorded = request.OldObject.TextOrNull("metadata", "annotations", DatabaseAnnotations.MayRestart);
        if (!isNewRotation) return recorded;
        string[] resources = ["deployments", "statefulsets", "daemonsets"];
        var grant = string.Join(' ', resources.Where(MayPatch).Prepend(token));
        var mayRelease = DelegatedRights.Rotation.SelectMany(right => right.RequestsIn(request.Namespace))
            .All(access => authorizer.Allows(request.Caller, access));
        return mayRelease ? $"{grant} {DatabaseAnnotations.MayRelease}" : grant;

        bool MayPatch(string resource) => authorizer.Allows(
            request.Caller, new AccessRequest("patch", "apps", resource, null, request.Namespace, null, ""));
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
        if (request.Target.CreatesObject && new NodeFeatureWarnings(request.View, request.Warnings).AreAllRootless())
        {
            throw ApiErrors.Forbidden(request.Resource, request.Name, "no agent runs as root, so the database would "
                + "listen on the host, where nothing enforces spec.clients; use `sudo controlplane dev`");
        }

        if (request.Target.WritesObject && ChangesSource(request)) CheckSource(request);
        else if (request.Target.WritesObject && ChangesVersionBeforeFill(request)) CheckBackup(request, "source");
        if (request.Object.Object("spec", "request") is not { } wanted) return;
        if (JsonNode.DeepEquals(wanted, request.OldObject.At("spec", "request"))) return;
        var action = wanted.Text("action");
        var isCurrent = wanted.Text("token") == request.OldObject.Text("status", "requestToken");
        if (action != DatabaseAction.Apply && !isCurrent)
        {
            request.Warnings.Add("spec.request: has no effect: its token is not the current status.requestToken");
        }

        if (action != DatabaseAction.Restore) return;
        AuthorizeRestore(request, wanted);
        if (isCurrent) CheckBackup(request, "request");
    }

    private static bool ChangesSource(AdmissionRequest request) =>
        !JsonNode.DeepEquals(request.Object.At("spec", "source"), request.OldObject.At("spec", "source"));

    // The source of a blocked database is still to be read, into the claim of the version that is declared by then.
    private static bool ChangesVersionBeforeFill(AdmissionRequest request) =>
        request.Object.Object("spec", "source") is not null && request.OldObject.Number("status", "version") is null
        && request.Object.Number("spec", "version") != request.OldObject.Number("spec", "version");

    private static string? PinOf(JsonObject? server) => server.TextOrNull("metadata", "annotations", Pin);

    private static string? NamespaceOf(AdmissionRequest request, JsonObject? source) =>
        source.Text("backupNamespace") is [_, ..] other ? other : request.Namespace;

    private static string? SourceUidOf(AdmissionRequest request) =>
        request.Object.Object("spec", "source") is { } source
        && request.View.Find(Namespace.Resource, null, NamespaceOf(request, source)!) is { } record
            ? StoredObjects.ToDocument(record).Text("metadata", "uid") : null;

    private void CheckSource(AdmissionRequest request)
    {
        if (request.Object.Object("spec", "source") is not { } source) return;
        AuthorizeRestore(request, source);
        if (PinOf(request.Object) is null)
        {
            throw ApiErrors.BadRequest($"spec.source.backupNamespace: \"{NamespaceOf(request, source)}\" does not "
                + "exist; correct it, or have an administrator run `controlplane backup grant`, and remove the field");
        }

        if (request.OldObject.Number("status", "version") is null) CheckBackup(request, "source");
    }

    private void AuthorizeRestore(AdmissionRequest request, JsonObject source)
    {
        var team = NamespaceOf(request, source);
        var restore = new AccessRequest("create", OwnGroup, "volumerestores", null, request.Namespace, null, "");
        var read = new AccessRequest("get", OwnGroup, "volumebackups", "data", team, source.Text("backup"), "");
        authorizer.RequireAll(request.Caller, [restore, read]);
    }

    // On another engine's files, the server would start empty.
    private static void CheckBackup(AdmissionRequest request, string field)
    {
        var source = request.Object.Object("spec", field);
        var name = source.Text("backup");
        var record = request.View.Find(VolumeBackup.Resource, NamespaceOf(request, source), name);
        var engine = request.Object.Text("spec", "engine");
        var declared = request.Object.Number("spec", "version");
        var version = request.OldObject.Number("status", "version") ?? declared;
        var named = RecoveryTarget.OfBackupName(name) is { } target ? DatabaseClaimName.Parse(target.Claim) : null;
        var isLater = named?.Engine == engine && named.Version > version;
        if (isLater && record is null && named!.Version == declared) return;

        // A time and the previous data have no object, and their names start with the claim's.
        var claim = record is null ? name : StoredObjects.ToDocument(record).Text("spec", "claim");
        var kind = $"{engine}-{version}";
        if (!isLater && claim.Split('.').Contains(kind)) return;
        var remedy = isLater ? $"also set spec.version to {named!.Version}"
            : "choose one from `kubectl get volumebackups`";
        throw ApiErrors.BadRequest($"spec.{field}.backup: \"{name}\" is not a backup of a {kind} database; {remedy}");
    }

    private void RequirePermissions(AdmissionRequest request) => authorizer.RequireAll(
        request.Caller, DelegatedRights.Database.SelectMany(right => right.RequestsIn(request.Namespace)));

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

    private static JsonObject? Find(AdmissionRequest request, ResourceDescriptor resource, string name) =>
        request.View.Find(resource, request.Namespace, name) is { } record ? StoredObjects.ToDocument(record) : null;
}
