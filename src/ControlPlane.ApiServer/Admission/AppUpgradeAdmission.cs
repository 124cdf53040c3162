using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Keeps the releases of a client before 0.8 from running beside those of the controller (ADR 137).</summary>
internal sealed class AppUpgradeAdmission(VersionGate versions) : AdmissionPlugin
{
    private const int LevelOfApps = 9;

    public override bool Handles(in AdmissionTarget target) =>
        target.CreatesObject && (target.Resource == App.Resource || target.Resource == Lease.Resource);

    public override void Validate(AdmissionRequest request)
    {
        if (ReferenceEquals(request.Caller, Caller.Server) || versions.Floor < LevelOfApps) return;
        if (request.Resource == Lease.Resource) CheckLock(request);
        else RequireAdopted(request);
    }

    // A new App would not know the releases of an app that is about to be adopted.
    private static void RequireAdopted(AdmissionRequest request)
    {
        if (request.View.Settings().MigrationCount >= ClusterSettings.AppsAdoptedAt) return;
        var prefix = ObjectKeys.Of(Deployment.Resource, request.Namespace, $"{request.Name}-");
        var deployments = request.View.Range(prefix, ObjectKeys.EndOf(prefix)).Select(StoredObjects.ToDocument);
        if (!deployments.Any(one => one.Text("metadata", "labels", AppLabels.App) == request.Name)) return;
        throw ApiErrors.Forbidden(request.Resource, request.Name,
            "the upgrade has not adopted this app yet; try again, or see `controlplane status`");
    }

    private static void CheckLock(AdmissionRequest request)
    {
        if (request.Object.At("metadata", "labels", AppLabels.Lock) is null) return;
        throw ApiErrors.Forbidden(request.Resource, request.Name,
            "this cluster makes the releases of apps itself; upgrade controlplane on this host, and try again");
    }
}
