using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Kernels;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Scheduling.State;

/// <summary>Recognizes the pending pods that keep a service running, as opposed to those that add to it.</summary>
internal sealed class ServiceReplacements(ClusterState state)
{
    // A StatefulSet creates the successor only once a pod has exited. A later pod is a scale-up.
    private static readonly TimeSpan VacancyLifetime = TimeSpan.FromMinutes(10);

    // By service, the pods that have left and have no successor yet.
    private readonly Dictionary<ServiceKey, (int Count, DateTimeOffset Since)> _vacancies = [];
    private DateTimeOffset _trimmedAt;

    /// <summary>Records that a pod has started to terminate, or is gone. Only the first call for it counts.</summary>
    public void OnLeaving(ScheduledPod pod)
    {
        if (pod.HasLeft) return;
        pod.HasLeft = true;

        // A victim has lost its place by right.
        var hadPlace = pod.Phase == SchedulingPhase.Bound ? !pod.IsVictim : pod.FillsVacancy;
        if (!hadPlace || ServiceKey.Of(pod) is not { } service) return;
        Trim();
        _vacancies[service] = (_vacancies.GetValueOrDefault(service).Count + 1, state.Usage.Now);
    }

    /// <summary>Gives a new pending pod a vacancy of its service, if there is one.</summary>
    public void OnArrival(ScheduledPod pod)
    {
        if (_vacancies.Count == 0 || ServiceKey.Of(pod) is not { } service) return;
        if (!_vacancies.Remove(service, out var open) || state.Usage.Now - open.Since > VacancyLifetime) return;
        pod.FillsVacancy = true;
        if (open.Count > 1) _vacancies[service] = (open.Count - 1, open.Since);
    }

    private void Trim()
    {
        if (state.Usage.Now - _trimmedAt < VacancyLifetime) return;
        _trimmedAt = state.Usage.Now;
        foreach (var (service, open) in _vacancies)
        {
            if (_trimmedAt - open.Since > VacancyLifetime) _vacancies.Remove(service);
        }
    }
}

/// <summary>Relates pending pods to the running pods of their services. Valid until the state changes.</summary>
internal sealed class RunningServices(ClusterState state)
{
    private readonly Dictionary<PodQueue, ILookup<ServiceKey?, Replica>> _replicas = [];

    public static bool IsDaemon(ScheduledPod pod) => pod.Pod.As<Pod>().Metadata.ControllerRef?.Kind == "DaemonSet";

    /// <summary>Returns whether a pod is a DaemonSet's, or replaces or updates a pod of a service.</summary>
    public bool IsReplacement(ScheduledPod pod) => pod.IsService && (pod.FillsVacancy || IsDaemon(pod)
        || IsRollingOut(pod) || ReplicasOf(pod).Any(replica => replica.IsOnClosedNode));

    /// <summary>Returns whether another ReplicaSet of a pod's Deployment runs pods.</summary>
    public bool IsRollingOut(ScheduledPod pod) => ReplicasOf(pod).Any(replica => replica.Owner != OwnerOf(pod));

    /// <summary>Returns whether a pod's service runs no pod.</summary>
    public bool IsDown(ScheduledPod pod) => !ReplicasOf(pod).Any();

    private static string? OwnerOf(ScheduledPod pod) => pod.Pod.As<Pod>().Metadata.ControllerRef?.Name;

    private IEnumerable<Replica> ReplicasOf(ScheduledPod pod)
    {
        if (ServiceKey.Of(pod) is not { } service) return [];
        if (_replicas.TryGetValue(pod.Queue, out var known)) return known[service];
        var replicas = _replicas[pod.Queue] = pod.Queue.Assigned
            .Where(other => other is { IsService: true, CountsAsRunning: true })
            .Select(other => new Replica(ServiceKey.Of(other), OwnerOf(other), IsClosed(other.NodeName!)))
            .Distinct().ToLookup(replica => replica.Service);
        return replicas[service];
    }

    // In a drain, and after a node's loss, the replacement is created before the old pod is deleted.
    private bool IsClosed(string nodeName)
    {
        var row = state.Nodes.RowOf(nodeName);
        if (row == BestFit.None) return true;
        var node = state.Nodes.AttributesOf(row)!;
        return node.IsUnschedulable || NodeConverter.IsLost(node);
    }

    private sealed record Replica(ServiceKey? Service, string? Owner, bool IsOnClosedNode);
}

/// <summary>Identifies a Deployment, or another controller of pods that never finish.</summary>
internal sealed record ServiceKey(string? Namespace, string Kind, string Name)
{
    /// <summary>Returns null for a pod that can finish, or has no controller.</summary>
    public static ServiceKey? Of(ScheduledPod pod)
    {
        if (!pod.IsService || pod.Pod.As<Pod>().Metadata.ControllerRef is not { } owner) return null;

        // A Deployment names its ReplicaSets after itself and the hash of their template.
        var end = owner.Kind == "ReplicaSet" ? owner.Name.LastIndexOf('-') : -1;
        return new(pod.Pod.Namespace, owner.Kind, end > 0 ? owner.Name[..end] : owner.Name);
    }
}
