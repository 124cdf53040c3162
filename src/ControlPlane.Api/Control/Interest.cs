using System.Collections.Immutable;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Selectors;

namespace ControlPlane.Api.Control;

/// <summary>
/// Declares the kinds that a reconciler watches. The primary kind is the one that it reconciles. A change to an owned
/// object enqueues its owner. A change to any other watched object enqueues the primary objects that the <c>map</c>
/// function returns, if there is one.
/// </summary>
public sealed record Interest(ResourceDescriptor Primary, ImmutableArray<Interest.Source> Sources)
{
    public static Interest For<T>() where T : class, IResource<T> => new(T.Resource, []);

    /// <summary>
    /// Declares the primary kind with a filter, for a reconciler that handles only a few objects of that kind.
    /// </summary>
    /// <param name="predicate">
    /// A change enqueues the object only if this predicate is true for its old or new state.
    /// </param>
    public static Interest For<T>(Func<T, bool> predicate) where T : class, IResource<T> =>
        For<T>() with { Concerns = item => predicate(item.As<T>()) };

    /// <summary>The predicate that filters changes to primary objects, or null to reconcile on every change.</summary>
    public Func<ResourceObject, bool>? Concerns { get; private init; }

    /// <summary>The selectors of the kinds that are cached in part.</summary>
    internal ImmutableDictionary<GroupVersionKind, ListQuery> Queries { get; private init; } = [];

    /// <summary>The rights of a plug-in beyond those for the kinds that it reconciles, owns and watches.</summary>
    internal ImmutableArray<Right> Rights { get; private init; } = [];

    /// <summary>
    /// Declares that the reconciler reads objects of a kind, and changes them with <c>Plan.Patch</c>, without owning
    /// them. Add <c>Watches</c> with a mapping function to react to their changes.
    /// </summary>
    /// <param name="subresource">Limits the right to a subresource, such as <c>scale</c>.</param>
    public Interest Patches<T>(string? subresource = null) where T : class, IResource<T> =>
        Watches<T>().Needs("patch", $"{T.Resource.QualifiedName}/{subresource}".TrimEnd('/'));

    /// <summary>
    /// Declares that the reconciler reads objects of a kind, and removes them with <c>Plan.Delete</c>, without owning
    /// them.
    /// </summary>
    public Interest Deletes<T>() where T : class, IResource<T> =>
        Watches<T>().Needs("delete", T.Resource.QualifiedName);

    /// <summary>Declares any other right that a plug-in needs, such as <c>use</c> of a queue.</summary>
    /// <param name="verb">An RBAC verb.</param>
    /// <param name="resource"><c>PLURAL[.GROUP][/SUBRESOURCE]</c>, such as <c>queues.controlplane.dev</c>.</param>
    /// <param name="names">The objects to which the right is limited. None means all.</param>
    /// <exception cref="ArgumentException">The verb or the resource is empty, or has a wildcard.</exception>
    public Interest Needs(string verb, string resource, params string[] names)
    {
        var path = resource.Split('/', 2);
        var qualified = path[0].Split('.', 2);
        if (verb.Length == 0 || qualified[0].Length == 0 || (verb + resource).Contains('*'))
        {
            throw new ArgumentException($"Needs(\"{verb}\", \"{resource}\") in the Interest is invalid: name one verb "
                + "and one resource, as in Needs(\"use\", \"queues.controlplane.dev\")");
        }

        var plural = path.Length == 1 ? qualified[0] : $"{qualified[0]}/{path[1]}";
        return this with { Rights = Rights.Add(new(verb, qualified.ElementAtOrDefault(1) ?? "", plural, [.. names])) };
    }

    /// <summary>
    /// Caches only the matching objects of a kind that is already declared with <c>Owns</c> or <c>Watches</c>. The
    /// reconciler does not see the others.
    /// </summary>
    /// <param name="labelSelector">As in <c>kubectl get -l</c>. The children of an owned kind must match it.</param>
    /// <param name="fieldSelector">Such as <c>type=kubernetes.io/tls</c>. Not for an owned kind.</param>
    /// <exception cref="ArgumentException">The kind or a selector is not allowed.</exception>
    public Interest Where<T>(string? labelSelector = null, string? fieldSelector = null) where T : class, IResource<T>
    {
        var kind = T.Resource.Kind.Kind;
        var sources = Sources.Where(source => source.Resource == T.Resource).ToList();
        // An object that left the selector would keep its finalizer.
        if (T.Resource == Primary) throw Invalid($"it is the reconciled kind; use For<{kind}>(predicate)");
        if (sources.Count == 0) throw Invalid($"call .Owns<{kind}>() or .Watches<{kind}>() first");
        if (Queries.ContainsKey(T.Resource.Kind)) throw Invalid("it is called twice; join the selectors with a comma");
        if (fieldSelector is not null && sources.Exists(source => source.IsOwned))
        {
            throw Invalid($"the field selector \"{fieldSelector}\" is for an owned kind; use a label selector");
        }

        try
        {
            LabelSelector.Parse(labelSelector ?? "");
            // Only the server knows the selectable fields of a custom kind.
            if (ResourceFacts.Has(T.Resource.Kind)) FieldSelector.Parse(fieldSelector ?? "", T.Resource);
        }
        catch (ApiException invalid)
        {
            throw Invalid(invalid.Message);
        }

        return this with { Queries = Queries.Add(T.Resource.Kind, new(null, labelSelector, fieldSelector)) };

        ArgumentException Invalid(string problem) => new($"Where<{kind}> in the Interest is invalid: {problem}");
    }

    /// <summary>Watches objects whose controller owner reference points to a primary object.</summary>
    /// <param name="debounce">
    /// The delay between a change and the owner's reconcile, which coalesces a burst of changes. Null means no delay.
    /// </param>
    public Interest Owns<T>(TimeSpan? debounce = null) where T : class, IResource<T> =>
        this with { Sources = Sources.Add(new(T.Resource, true, null, null, debounce ?? TimeSpan.Zero)) };

    /// <summary>Watches a kind that the reconciler reads.</summary>
    /// <param name="map">
    /// Maps the old and the new state of a changed object to the primary objects to reconcile. If null, changes
    /// trigger nothing.
    /// </param>
    /// <param name="waitForCache">
    /// Whether this kind's cache must catch up to the primary object's <c>resourceVersion</c> before a reconcile.
    /// </param>
    public Interest Watches<T>(
        Func<T, IEnumerable<ObjectName>>? map = null, bool waitForCache = false) where T : class, IResource<T>
    {
        var source = new Source(T.Resource, false, map is null ? null : changed => map(changed.As<T>()));
        return this with { Sources = Sources.Add(source with { IsCurrent = waitForCache }) };
    }

    /// <summary>Watches a kind that the reconciler reads, with a mapping function that can query the world.</summary>
    /// <param name="map">
    /// Maps a changed object to the primary objects to reconcile. It is called on every change, for the old state as
    /// well as the new, so it must be fast.
    /// </param>
    /// <param name="debounce">See <see cref="Owns"/>.</param>
    public Interest Watches<T>(
        Func<T, World, IEnumerable<ObjectName>> map, TimeSpan? debounce = null) where T : class, IResource<T>
    {
        var source = new Source(T.Resource, false, null, GatherTime: debounce ?? TimeSpan.Zero)
        {
            WakesInWorld = (changed, world) => map(changed.As<T>(), world),
        };
        return this with { Sources = Sources.Add(source) };
    }

    /// <summary>
    /// Watches a kind that the reconciler reads. Only objects with the given name trigger a reconcile, and changes to
    /// the others are not deserialized.
    /// </summary>
    public Interest Watches<T>(string name, Func<T, IEnumerable<ObjectName>> map) where T : class, IResource<T> =>
        this with
        {
            Sources = Sources.Add(new(T.Resource, false, item => item.Name == name ? map(item.As<T>()) : [])),
        };

    /// <summary>
    /// Watches a kind that the reconciler reads, and triggers a reconcile only on deletion. Use this if thousands of
    /// primary objects depend on one object and must not all be enqueued each time that it changes.
    /// </summary>
    /// <param name="map">
    /// Maps the deleted object's last state, and the world without it, to the primary objects to reconcile.
    /// </param>
    public Interest WatchesDeletions<T>(Func<T, World, IEnumerable<ObjectName>> map) where T : class, IResource<T> =>
        this with { Sources = Sources.Add(new(T.Resource, false, null, (gone, world) => map(gone.As<T>(), world))) };

    /// <summary>
    /// Makes each primary object a framework: it owns a Framework and pods, and is reconciled when its offers change.
    /// See <see cref="Plan.RequestOffers"/>.
    /// </summary>
    public Interest WithOffers() => Owns<Framework>().Owns<Pod>()
        .Watches<Offer>(offer => [new(offer.Metadata.Namespace, offer.Spec.Framework)]);

    /// <param name="Resource">The plural, with any subresource, as in an RBAC rule.</param>
    internal sealed record Right(string Verb, string Group, string Resource, ImmutableArray<string> Names);

    /// <summary>A watched kind and its event handlers.</summary>
    /// <param name="IsOwned">Whether a change enqueues the object's controller.</param>
    /// <param name="Wakes">Returns the keys to enqueue after a change. Optional.</param>
    /// <param name="WakesWhenGone">Returns the keys to enqueue after a deletion. Optional.</param>
    /// <param name="GatherTime">The delay before the keys are reconciled.</param>
    /// <param name="WakesInWorld">
    /// Returns the keys to enqueue after a change, given the current world. Optional.
    /// </param>
    public sealed record Source(
        ResourceDescriptor Resource,
        bool IsOwned,
        Func<ResourceObject, IEnumerable<ObjectName>>? Wakes,
        Func<ResourceObject, World, IEnumerable<ObjectName>>? WakesWhenGone = null,
        TimeSpan GatherTime = default,
        Func<ResourceObject, World, IEnumerable<ObjectName>>? WakesInWorld = null)
    {
        /// <summary>
        /// Whether a reconcile waits for this kind's cache to reach the primary object's <c>resourceVersion</c>.
        /// </summary>
        public bool IsCurrent { get; init; } = IsOwned;
    }
}

/// <summary>The name of a primary object. <paramref name="Namespace"/> is null for cluster-scoped kinds.</summary>
public readonly record struct ObjectName(string? Namespace, string Name)
{
    public override string ToString() => Namespace is null ? Name : $"{Namespace}/{Name}";
}
