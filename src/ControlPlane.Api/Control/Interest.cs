using System.Collections.Immutable;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Control;

/// <summary>The kinds that a reconciler reads. The first kind is the one it reconciles; a change of an owned object
/// wakes its owner; a change of a read kind wakes the objects that <c>wakes</c> names (none: it is only
/// read).</summary>
public sealed record Interest(ResourceDescriptor Primary, ImmutableArray<Interest.Source> Sources)
{
    public static Interest In<T>() where T : class, IResource<T> => new(T.Resource, []);

    /// <summary>The same for a reconciler that has work with few objects of its kind.</summary>
    /// <param name="concerns">A change wakes an object only if this holds for it, before or after.</param>
    public static Interest In<T>(Func<T, bool> concerns) where T : class, IResource<T> =>
        In<T>() with { Concerns = item => concerns(item.As<T>()) };

    /// <summary>Whether a primary in this state is woken by its own changes. Null: all are.</summary>
    public Func<ResourceObject, bool>? Concerns { get; private init; }

    /// <summary>Objects with a controller owner reference to a primary.</summary>
    /// <param name="gatherTime">How long the owner sleeps on after a change, so that a wave of changes is one
    /// reconcile; null: not at all.</param>
    public Interest AndOwned<T>(TimeSpan? gatherTime = null) where T : class, IResource<T> =>
        this with { Sources = Sources.Add(new(T.Resource, true, null, null, gatherTime ?? TimeSpan.Zero)) };

    /// <summary>Objects that are read.</summary>
    /// <param name="wakes">From a changed object to the primaries to reconcile again; null: none.</param>
    /// <param name="isCurrent">Whether they must be known up to the version of the primary.</param>
    public Interest AndReads<T>(
        Func<T, IEnumerable<ObjectName>>? wakes = null, bool isCurrent = false) where T : class, IResource<T>
    {
        var source = new Source(T.Resource, false, wakes is null ? null : changed => wakes(changed.As<T>()));
        return this with { Sources = Sources.Add(source with { IsCurrent = isCurrent }) };
    }

    /// <summary>Objects that are read.</summary>
    /// <param name="wakes">From a changed object and the world to the primaries that must look again. Asked for every
    /// change, and for the object as it was before: be quick.</param>
    /// <param name="gatherTime">As in <see cref="AndOwned"/>.</param>
    public Interest AndReads<T>(
        Func<T, World, IEnumerable<ObjectName>> wakes, TimeSpan? gatherTime = null) where T : class, IResource<T>
    {
        var source = new Source(T.Resource, false, null, GatherTime: gatherTime ?? TimeSpan.Zero)
        {
            WakesInWorld = (changed, world) => wakes(changed.As<T>(), world),
        };
        return this with { Sources = Sources.Add(source) };
    }

    /// <summary>Objects that are read, of which only those with one name wake others. The rest are not parsed when they
    /// change.</summary>
    public Interest AndReads<T>(string name, Func<T, IEnumerable<ObjectName>> wakes) where T : class, IResource<T> =>
        this with
        {
            Sources = Sources.Add(new(T.Resource, false, item => item.Name == name ? wakes(item.As<T>()) : [])),
        };

    /// <summary>Objects that are read, and whose disappearance wakes others. Only the disappearance does: where
    /// thousands of primaries look at one object, each of its changes would wake them all.</summary>
    /// <param name="wakes">From the last state of the object that is gone, and the world without it, to the primaries
    /// that must look again.</param>
    public Interest WhenGone<T>(Func<T, World, IEnumerable<ObjectName>> wakes) where T : class, IResource<T> =>
        this with { Sources = Sources.Add(new(T.Resource, false, null, (gone, world) => wakes(gone.As<T>(), world))) };

    /// <param name="IsOwned">Whether its controller owner is woken.</param>
    /// <param name="Wakes">Keys to enqueue after a change. Null: none.</param>
    /// <param name="WakesWhenGone">Keys to enqueue after a deletion. Null: none.</param>
    /// <param name="GatherTime">Delay of waking the owner.</param>
    /// <param name="WakesInWorld">Keys to enqueue after a change, chosen with the world as it is then. Null:
    /// none.</param>
    public sealed record Source(
        ResourceDescriptor Resource,
        bool IsOwned,
        Func<ResourceObject, IEnumerable<ObjectName>>? Wakes,
        Func<ResourceObject, World, IEnumerable<ObjectName>>? WakesWhenGone = null,
        TimeSpan GatherTime = default,
        Func<ResourceObject, World, IEnumerable<ObjectName>>? WakesInWorld = null)
    {
        /// <summary>Whether a reconciler waits until these objects are known up to the version of its own.</summary>
        public bool IsCurrent { get; init; } = IsOwned;
    }
}

/// <summary>A primary object by name; <paramref name="Namespace"/> is null for cluster-scoped kinds.</summary>
public readonly record struct ObjectName(string? Namespace, string Name)
{
    public override string ToString() => Namespace is null ? Name : $"{Namespace}/{Name}";
}
