using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ResourceQuotas;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Schedules;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Authorizes restores and schedules, guards a claim's switch to a copy, and marks new volumes.</summary>
internal sealed class LocalVolumeAdmission(IAuthorizer authorizer) : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) => (target.Resource.Group, target.Resource.Plural) switch
    {
        ("controlplane.dev", "volumerestores") or ("", "persistentvolumes" or "pods") => target.CreatesObject,
        _ => (target.Resource == PersistentVolumeClaim.Resource || WorkloadTemplates.ExistIn(target.Resource))
            && (target.CreatesObject || target is { Operation: AdmissionOperation.Update, Subresource: null }),
    };

    public override void Mutate(AdmissionRequest request)
    {
        if (request.Object.Text("spec", "csi", "driver") == StorageClass.Local)
        {
            request.Object!.Metadata().ObjectOrNew("annotations")[LocalVolumeAnnotations.EnforceSize] ??=
                HasNominalSize(request) ? "false" : "true";
        }

        if (request.Resource == PersistentVolumeClaim.Resource && request.OldObject is null
            && request.Object.Text("metadata", "labels", AppLabels.Database) == "postgres")
        {
            request.Object!.Metadata().ObjectOrNew("annotations")[DatabaseAnnotations.Superuser] ??= "false";
        }
    }

    public override void Validate(AdmissionRequest request)
    {
        if (request.Resource.Plural == "volumerestores") AuthorizeRestore(request, request.Object.Object("spec"));
        foreach (var schedule in SchedulesOf(request, request.Object).Except(SchedulesOf(request, request.OldObject)))
        {
            // The leader creates the backups with its own permissions, and they displace older ones.
            authorizer.Require(
                request.Caller, AccessRequest.For("create", VolumeBackup.Resource, request.Namespace, null));
            if (CronSchedule.TryParse(schedule, out _, out var error)) continue;
            throw ApiErrors.BadRequest($"{LocalVolumeAnnotations.BackupSchedule}: \"{Excerpt.Of(schedule, 100)}\": "
                + $"{error}; use a cron expression such as \"0 3 * * *\" or \"@every 1h\"");
        }
    }

    // Both volumes are preconditions, so a deposed leader cannot commit a move that its successor has undone.
    public override void Commit(AdmissionRequest request)
    {
        var before = request.OldObject.Text("spec", "volumeName");
        var after = request.Object.Text("spec", "volumeName");
        if (before == "" || before == after) return;
        if (request.View.Find(PersistentVolume.Resource, null, before) is not { } source
            || request.View.Find(PersistentVolume.Resource, null, after) is not { } copy
            || AnnotationOf(StoredObjects.ToDocument(source), LocalVolumeAnnotations.ReplacedBy) != after
            || StoredObjects.ToDocument(copy).Text("status", "phase") == VolumePhase.Released
            || StoredObjects.ToDocument(copy).Text("spec", "claimRef", "uid")
                != request.OldObject.Text("metadata", "uid"))
        {
            throw ApiErrors.Forbidden(request.Resource, request.Name,
                "spec.volumeName is immutable; use `controlplane volume move` or `controlplane volume restore`");
        }

        request.Include(Replacement.Unchanged(source));
        request.Include(Replacement.Touching(copy));
    }

    // A claim can say that nobody chose its size. Under a quota, the size is what the namespace is charged for.
    private static bool HasNominalSize(AdmissionRequest request)
    {
        var team = request.Object.Text("spec", "claimRef", "namespace");
        var name = request.Object.Text("spec", "claimRef", "name");
        if (name == "" || request.View.Find(PersistentVolumeClaim.Resource, team, name) is not { } claim) return false;
        return AnnotationOf(StoredObjects.ToDocument(claim), LocalVolumeAnnotations.EnforceSize) == "false"
            && QuotaAdmission.CountOf(request.View, ResourceQuota.Resource, team) == 0;
    }

    private static IEnumerable<string> SchedulesOf(AdmissionRequest request, JsonObject? document) =>
        ClaimsOf(request.Resource, document).Select(claim => AnnotationOf(claim, LocalVolumeAnnotations.BackupSchedule))
            .Where(schedule => schedule is not ("" or LocalVolumeAnnotations.NoSchedule));

    // The object itself, or the templates from which controllers create claims with their own permissions.
    private static IEnumerable<JsonObject?> ClaimsOf(ResourceDescriptor resource, JsonObject? document)
    {
        if (document is null) return [];
        if (resource == PersistentVolumeClaim.Resource) return [document];
        var pods = resource == Pod.Resource
            ? [document] : WorkloadTemplates.Of(document, resource).Select(template => template.Pod);
        return pods.SelectMany(pod => pod.Items("spec", "volumes"))
            .Select(volume => volume.Object("ephemeral", "volumeClaimTemplate"))
            .Concat(document.Items("spec", "volumeClaimTemplates"));
    }

    private static string AnnotationOf(JsonObject? document, string key) =>
        document.Text("metadata", "annotations", key);

    // The leader acts with its own permissions, so the caller must have them too. A file may be of any namespace.
    private void AuthorizeRestore(AdmissionRequest request, JsonObject? spec)
    {
        var backupNamespace = spec.Text("backupNamespace") is [_, ..] other ? other : request.Namespace;
        var source = spec.Text("file") != "" ? null : backupNamespace;
        var claim = AccessRequest.For("create", PersistentVolumeClaim.Resource, request.Namespace, spec.Text("claim"));
        List<AccessRequest> needed =
            [new("get", request.Resource.Group, "volumebackups", "data", source, spec.TextOrNull("backup"), ""), claim];
        if (spec.Flag("replace") == true)
        {
            needed.Add(claim with { Verb = "delete" });
            needed.Add(AccessRequest.For("delete", Pod.Resource, request.Namespace, null));
        }

        authorizer.RequireAll(request.Caller, needed);
    }
}
