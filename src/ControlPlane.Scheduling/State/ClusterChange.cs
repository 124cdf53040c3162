using ControlPlane.Api.Control;

namespace ControlPlane.Scheduling.State;

/// <summary>A change to one object. The two are never both null.</summary>
/// <param name="Old">Null for an addition.</param>
/// <param name="New">Null for a deletion.</param>
internal readonly record struct ClusterChange(ResourceObject? Old, ResourceObject? New)
{
    /// <summary>The new object, or the old one for a deletion.</summary>
    public ResourceObject Latest => New ?? Old!;

    public ObjectName Name => new(Latest.Namespace, Latest.Name);

    public bool IsDeleted => New is null;

    public static ClusterChange Added(ResourceObject item) => new(null, item);

    public static ClusterChange Deleted(ResourceObject item) => new(item, null);
}
