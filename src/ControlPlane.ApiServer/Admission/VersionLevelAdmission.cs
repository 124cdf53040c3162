using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Rejects kinds and fields above the version floor, which an older server would ignore or drop.</summary>
/// <param name="levelOf">Returns the level that a document needs, and the kind or field that needs it.</param>
internal sealed class VersionLevelAdmission(
    VersionGate versions, TimeProvider time, Func<JsonObject, ResourceDescriptor, (int Level, string Cause)> levelOf)
    : AdmissionPlugin
{
    // The floor follows the allowed level by a tick and a commit, which the first write after it must not overtake.
    private static readonly TimeSpan FloorTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    public override bool Handles(in AdmissionTarget target) => target.Resource.Group == "controlplane.dev"
        && (target.CreatesObject || target.Operation == AdmissionOperation.Update);

    public override bool BlocksFastPath(StoreView view, in AdmissionTarget target) =>
        versions.Floor < VersionLevel.Current;

    public override bool NeedsAsync(AdmissionRequest request) => FindUnmet(request) is not null;

    public override async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (FindUnmet(request) is not var (level, cause)) return;
        var isAllowed = versions.Allowed >= level;
        if (isAllowed && await Poll.UntilAsync(
            () => Task.FromResult(versions.Floor >= level), PollInterval, FloorTimeout, time, cancellationToken))
        {
            return;
        }

        var remedy = isAllowed
            ? "upgrade and start all servers; `controlplane member list -o json` shows their levels"
            : "finish the upgrade; `controlplane status` names what it waits for";
        throw ApiErrors.Forbidden(request.Resource, request.Name,
            $"{cause} needs version level {level}, and the cluster's version floor is {versions.Floor}; {remedy}");
    }

    private (int Level, string Cause)? FindUnmet(AdmissionRequest request)
    {
        var floor = versions.Floor;
        if (floor >= VersionLevel.Current) return null;
        var required = levelOf(request.Object!, request.Resource);
        if (required.Level <= floor) return null;
        // A restarted server reports earlier floors until it has applied its log. Stored objects stay writable.
        return request.OldObject is { } old && levelOf(old, request.Resource).Level >= required.Level ? null : required;
    }
}
