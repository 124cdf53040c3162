using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.Frameworks;

/// <summary>
/// Removes the tracking finalizer from terminating tasks whose Framework is deleted. Nothing else would remove it.
/// </summary>
public sealed class TaskRelease : IReconciler<Pod>
{
    public static string Name => "task-tracking-release";

    // Without waiting for the cache, a new Framework would look like a deleted one.
    public static Interest Interest =>
        Interest.For<Pod>(IsHeld).Watches<Framework>(waitForCache: true)
            .Watches<Framework>((changed, world) => Exists(changed.Metadata.Namespace, changed.Metadata.Name,
                changed.Metadata.Uid, world) ? [] : TasksOf(changed, world));

    public Plan Reconcile(Pod resource, World world)
    {
        var metadata = resource.Metadata;
        if (!IsHeld(resource)
            || (metadata.ControllerRef is { } owner && Exists(metadata.Namespace, owner.Name, owner.Uid, world)))
        {
            return new();
        }

        var others = new JsonArray([.. metadata.Finalizers!.Value.Remove(Framework.TrackingFinalizer)]);
        return new Plan().Patch(resource, new() { ["metadata"] = new JsonObject { ["finalizers"] = others } });
    }

    private static bool IsHeld(Pod pod) =>
        pod.Metadata.IsBeingDeleted && pod.Metadata.Finalizers?.Contains(Framework.TrackingFinalizer) == true;

    private static bool Exists(string? @namespace, string name, string uid, World world) =>
        world.Get<Framework>(@namespace, name)?.Metadata is { IsBeingDeleted: false } found && found.Uid == uid;

    private static IEnumerable<ObjectName> TasksOf(Framework framework, World world) =>
        world.OwnedBy<Pod>(framework).Select(pod => new ObjectName(pod.Metadata.Namespace, pod.Metadata.Name));
}
