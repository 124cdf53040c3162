using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Control;

/// <summary>
/// The cluster state that one reconcile sees: a snapshot of the informer caches and a fixed time. Only kinds declared
/// in the reconciler's <see cref="Interest"/> can be read.
/// </summary>
public abstract class World
{
    /// <summary>
    /// Creates an in-memory world with the given objects, for testing reconcilers without a cluster.
    /// <code>
    /// var world = World.Of(site);
    /// world = world.After(new Websites().Reconcile(site, world));
    /// </code>
    /// </summary>
    public static GivenWorld Of(params ReadOnlySpan<IResource> objects)
    {
        var world = GivenWorld.Empty;
        foreach (var item in objects) world = world.With(item);
        return world;
    }

    /// <summary>The time of this reconcile, in UTC.</summary>
    public abstract DateTimeOffset Now { get; }

    /// <summary>The cluster's settings. The interest must include ConfigMaps.</summary>
    internal ClusterSettings Settings =>
        ClusterSettings.Of(Get<ConfigMap>(ClusterFeature.Key.Namespace, ClusterFeature.Key.Name));

    /// <summary>Returns the object, or null if it does not exist.</summary>
    public abstract T? Get<T>(string? @namespace, string name) where T : class, IResource<T>;

    /// <summary>Returns all objects of a kind, optionally limited to one namespace, sorted by name.</summary>
    public abstract IEnumerable<T> All<T>(string? @namespace = null) where T : class, IResource<T>;

    /// <summary>Returns the objects whose controller owner reference has the owner's UID, sorted by name.</summary>
    public abstract IEnumerable<T> OwnedBy<T>(IResource owner) where T : class, IResource<T>;

    /// <summary>Returns the objects in a namespace that have no controller, sorted by name.</summary>
    public virtual IEnumerable<T> Orphans<T>(string @namespace) where T : class, IResource<T> =>
        All<T>(@namespace).Where(item => item.Metadata.ControllerRef is null);

    /// <summary>Returns the pods bound to a node, sorted by name. The interest must include pods.</summary>
    public abstract IEnumerable<Pod> PodsOnNode(string nodeName);

    /// <summary>Returns the open offers for an object that has called <see cref="Plan.RequestOffers"/>.</summary>
    public IEnumerable<Offer> OffersTo(IResource owner) => OwnedBy<Framework>(owner).SelectMany(framework =>
        All<Offer>(framework.Metadata.Namespace)
            .Where(offer => offer.IsOpen && offer.Spec.Framework == framework.Metadata.Name));

    /// <summary>
    /// Returns the result of a <c>Plan.Call</c> made for this object, or null if the call has not completed or
    /// was made with a different input.
    /// </summary>
    public virtual string? CallResult(string key, string input) => null;

    /// <summary>
    /// False while creates for this object are backing off because the server rejected the last one, for example over a
    /// quota. The plan should then omit creates so that its other steps, especially the status update, still run.
    /// </summary>
    public bool MayCreate => CreateError is null;

    /// <summary>The error that caused creates for this object to back off, or null if creates are allowed.</summary>
    public virtual string? CreateError => null;

    /// <summary>
    /// Returns the error with which the server last rejected a group of <see cref="Plan.Independently"/>, for the
    /// status. Keep adding the group's steps: the runtime skips them while they are backing off. Null once the group
    /// has succeeded, is omitted when its retry is due, or the spec or the leader has changed.
    /// </summary>
    public virtual string? RejectionOf(string group) => null;
}
