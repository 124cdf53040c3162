using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Scheduling.Constraints;

/// <summary>The pods with claims that are bound, or whose volumes have been reserved on a node.</summary>
internal sealed class ClaimUsers
{
    private readonly Dictionary<string, (Pod Pod, string Node)> _pods = [];

    // UIDs by node name and by "namespace/claim", which cannot collide.
    private readonly Dictionary<string, HashSet<string>> _index = [];

    /// <param name="node">Null to remove the pod.</param>
    /// <returns>Whether anything changed.</returns>
    public bool Set(Pod pod, string? node)
    {
        var uid = pod.Metadata.Uid;
        if (_pods.GetValueOrDefault(uid).Node == node) return false;
        foreach (var key in _pods.Remove(uid, out var old) ? KeysOf(old.Pod, old.Node) : [])
        {
            if (_index[key].Remove(uid) && _index[key].Count == 0) _index.Remove(key);
        }

        if (node is null) return true;
        _pods[uid] = (pod, node);
        foreach (var key in KeysOf(pod, node))
        {
            if (!_index.TryAdd(key, [uid])) _index[key].Add(uid);
        }

        return true;
    }

    public IEnumerable<Pod> On(string node) => Find(node);

    public IEnumerable<Pod> Of(string? @namespace, string claim) => Find($"{@namespace}/{claim}");

    private static IEnumerable<string> KeysOf(Pod pod, string node) => pod.Spec.Volumes
        .Select(volume => volume.ClaimNameIn(pod.Metadata.Name)).OfType<string>().Distinct()
        .Select(claim => $"{pod.Metadata.Namespace}/{claim}").Append(node);

    private IEnumerable<Pod> Find(string key) => (_index.GetValueOrDefault(key) ?? []).Select(uid => _pods[uid].Pod);
}
