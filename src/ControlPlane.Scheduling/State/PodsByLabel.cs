using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Scheduling.State;

/// <summary>
/// Finds the tracked pods that have a label. A key is indexed from its first lookup on, so a cluster without inter-pod
/// constraints pays nothing. Not thread-safe.
/// </summary>
/// <param name="all">A live view of the tracked pods.</param>
internal sealed class PodsByLabel(IEnumerable<ScheduledPod> all)
{
    private readonly HashSet<string> _keys = [];
    private readonly Dictionary<(string Key, string Value), HashSet<ScheduledPod>> _pods = [];

    public IEnumerable<ScheduledPod> All => all;

    public IEnumerable<ScheduledPod> With((string Key, string Value) label)
    {
        if (_keys.Add(label.Key))
        {
            foreach (var pod in all)
            {
                if (LabelsOf(pod).TryGetValue(label.Key, out var value)) Add((label.Key, value), pod);
            }
        }

        return _pods.GetValueOrDefault(label) ?? [];
    }

    public void Add(ScheduledPod pod)
    {
        if (_keys.Count == 0) return;
        foreach (var (key, value) in LabelsOf(pod))
        {
            if (_keys.Contains(key)) Add((key, value), pod);
        }
    }

    /// <summary>Must be called before the pod's labels change.</summary>
    public void Remove(ScheduledPod pod)
    {
        if (_keys.Count == 0) return;
        foreach (var (key, value) in LabelsOf(pod))
        {
            if (!_pods.TryGetValue((key, value), out var pods)) continue;
            pods.Remove(pod);
            if (pods.Count == 0) _pods.Remove((key, value));
        }
    }

    public void Clear()
    {
        _keys.Clear();
        _pods.Clear();
    }

    private static ImmutableDictionary<string, string> LabelsOf(ScheduledPod pod) =>
        pod.Pod.As<Pod>().Metadata.Labels ?? ImmutableDictionary<string, string>.Empty;

    private void Add((string Key, string Value) label, ScheduledPod pod)
    {
        if (!_pods.TryGetValue(label, out var pods)) _pods.Add(label, pods = []);
        pods.Add(pod);
    }
}
