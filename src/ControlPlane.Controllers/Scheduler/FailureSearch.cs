using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Scheduling;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Controllers.Scheduler;

/// <summary>
/// Finds the object that makes a scheduling pass throw. A pass handles all pods at once, so its exception does not
/// identify one. The search previews the passes on scratch states, and bisects the objects.
/// </summary>
/// <param name="newState">Creates an empty state.</param>
internal sealed class FailureSearch(Func<ClusterState> newState, DateTimeOffset now)
{
    /// <summary>
    /// Returns the first object whose addition makes a pass fail, and its pending siblings, which have the same
    /// template. Returns an empty list if the failure cannot be reproduced.
    /// </summary>
    /// <param name="objects">The objects, in the order in which the scheduler applies them.</param>
    public List<ResourceObject> FindCulprits(IReadOnlyList<ResourceObject> objects, CancellationToken cancellationToken)
    {
        if (objects.Count == 0 || !Fails(objects)) return [];
        var working = 0;
        var failing = objects.Count;
        while (failing - working > 1)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var middle = (working + failing) / 2;
            if (Fails(objects.Take(middle))) failing = middle;
            else working = middle;
        }

        var culprit = objects[working];
        if (!IsPending(culprit) || ObjectIndex.ControllerUidOf(culprit) is not { } owner) return [culprit];
        return [.. objects.Skip(working).Where(item => IsPending(item) && ObjectIndex.ControllerUidOf(item) == owner)];
    }

    private static bool IsPending(ResourceObject item) =>
        item.Resource == Pod.Resource && !InformerSet.ByNode.KeysOf(item).Any();

    private bool Fails(IEnumerable<ResourceObject> objects)
    {
        try
        {
            var state = newState();
            var preview = new SchedulingPreview(state, now);
            preview.Run(objects.Select(ClusterChange.Added));
            foreach (var pod in state.Pending) preview.ReasonOf(pod);
            QueueStatuses.Of(state);
            FrameworkStatuses.Of(state);
            return false;
        }
        catch (Exception)
        {
            return true;
        }
    }
}
