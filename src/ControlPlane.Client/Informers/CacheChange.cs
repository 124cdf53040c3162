using ControlPlane.Api.Control;

namespace ControlPlane.Client.Informers;

/// <summary>
/// A change to one cached object. <paramref name="Old"/> is null for an addition and <paramref name="New"/> for a
/// deletion. They are never both null.
/// </summary>
/// <param name="Old">The cached object before the change.</param>
/// <param name="New">The cached object after the change.</param>
public readonly record struct CacheChange(ResourceObject? Old, ResourceObject? New)
{
    /// <summary>The new object, or the old one for a deletion.</summary>
    public ResourceObject Latest => New ?? Old!;

    public ObjectName Name => new(Latest.Namespace, Latest.Name);

    public bool IsAdded => Old is null;

    public bool IsDeleted => New is null;
}
