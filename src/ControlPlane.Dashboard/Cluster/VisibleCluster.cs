using System.Collections.Concurrent;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>Filters snapshots for one user. Not thread-safe.</summary>
internal sealed class VisibleCluster(IDashboardUser user)
{
    // Every decision that the last result depends on, including those for its buttons.
    private ConcurrentDictionary<ViewerPermission, bool> _decisions = [];
    private ClusterSnapshot? _whole;
    private ClusterSnapshot? _visible;

    /// <summary>Returns the same instance until the snapshot or the user's permissions change.</summary>
    public ClusterSnapshot Of(ClusterSnapshot whole)
    {
        if (user.IsAdministrator) return whole;
        if (_visible is not null && ReferenceEquals(whole, _whole)
            && _decisions.All(decision => user.May(decision.Key) == decision.Value))
        {
            return _visible;
        }

        var decisions = _decisions = [];
        Func<ViewerPermission, bool> decide = user.May;
        _whole = whole;
        return _visible = whole.Filter(permission => decisions.GetOrAdd(permission, decide));
    }
}
