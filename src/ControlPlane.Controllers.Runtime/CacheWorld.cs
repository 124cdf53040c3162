using System.Collections.Immutable;
using System.Text.Json;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Informers;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// The world for one reconcile: a snapshot of the informer caches. Creating one copies only a few references.
/// </summary>
internal sealed class CacheWorld : World, IKnownObjects, IIndexedWorld
{
    private readonly (GroupVersionKind Kind, ObjectCache Cache)[] _caches;

    public CacheWorld(IReadOnlyList<Informer> informers, DateTimeOffset now, string? createRejection = null)
    {
        _caches = new (GroupVersionKind, ObjectCache)[informers.Count];
        for (var i = 0; i < _caches.Length; i++) _caches[i] = (informers[i].Resource.Kind, informers[i].Cache);
        Now = now;
        CreateError = createRejection;
    }

    public override DateTimeOffset Now { get; }

    /// <summary>Returns the result of the reconciled object's call with a key and an input. Null if none.</summary>
    public Func<string, string, string?>? Results { get; set; }

    public string? FieldManager { get; set; }

    public string ChildAnnotation { get; set; } = ChildAnnotations.Anonymous;

    /// <summary>The selectors of the kinds that are cached in part, or null.</summary>
    public IReadOnlyDictionary<GroupVersionKind, ListQuery>? Queries { get; set; }

    /// <summary>The kinds of the objects that the reconciler owns.</summary>
    public ImmutableArray<ResourceDescriptor> OwnedKinds { get; init; } = [];

    /// <summary>Returns the revision that the cache of a kind has reached.</summary>
    public long RevisionOf(ResourceDescriptor resource) => CacheOf(resource).Revision;

    /// <summary>Returns an object's resourceVersion, or 0 if it does not exist.</summary>
    public long VersionOf(ResourceDescriptor resource, ObjectName name) =>
        CacheOf(resource).Get(name.Namespace, name.Name)?.ResourceVersion ?? 0;

    /// <summary>The rejected groups of the reconciled object's earlier plans.</summary>
    public RejectedGroups Rejected { get; set; } = RejectedGroups.None;

    /// <summary>Those of <see cref="Rejected"/> that are backing off, or null.</summary>
    public IReadOnlySet<string>? HeldGroups { get; set; }

    public override string? CreateError { get; }

    public override string? RejectionOf(string group) => Rejected.Entries.GetValueOrDefault(group)?.Error;

    public override T? Get<T>(string? @namespace, string name) where T : class =>
        CacheOf(T.Resource).Get(@namespace, name)?.As<T>();

    public override IEnumerable<T> All<T>(string? @namespace = null)
    {
        var cache = CacheOf(T.Resource);
        return SkipMalformed<T>(@namespace is null ? cache.All() : cache.InNamespace(@namespace));
    }

    public override IEnumerable<T> OwnedBy<T>(IResource owner) =>
        CacheOf(T.Resource).OwnedBy(owner.Metadata.Uid).Select(item => item.As<T>());

    public override IEnumerable<T> Orphans<T>(string @namespace) =>
        SkipMalformed<T>(CacheOf(T.Resource).Indexed(ObjectIndex.Orphans.Name, @namespace));

    public override IEnumerable<Pod> PodsOnNode(string nodeName) =>
        CacheOf(Pod.Resource).Indexed(InformerSet.ByNode.Name, nodeName).Select(item => item.As<Pod>());

    public IEnumerable<T> Indexed<T>(ObjectIndex index, string key) where T : class, IResource<T> =>
        CacheOf(T.Resource).Indexed(index.Name, key).Select(item => item.As<T>());

    public bool IsOwnedKind(ResourceDescriptor resource) => OwnedKinds.Contains(resource);

    public string? LabelSelectorOf(ResourceDescriptor resource) =>
        Queries?.GetValueOrDefault(resource.Kind)?.LabelSelector;

    public ResourceObject? Find(ResourceKey key) => CacheOf(key.Resource).Get(key.Namespace, key.Name);

    public IEnumerable<ResourceObject> ControlledBy(OwnerReference controller) =>
        OwnedKinds.SelectMany(resource => CacheOf(resource).OwnedBy(controller.Uid));

    public override string? CallResult(string key, string input) => Results?.Invoke(key, input);

    // An object that cannot be deserialized must not fail every reconciler that lists its kind. Get and OwnedBy still
    // throw, because reconcilers use them to conclude that an object is absent.
    private static IEnumerable<T> SkipMalformed<T>(IEnumerable<ResourceObject> items) where T : class, IResource<T>
    {
        foreach (var item in items)
        {
            T view;
            try
            {
                view = item.As<T>();
            }
            catch (JsonException)
            {
                continue;
            }

            yield return view;
        }
    }

    private ObjectCache CacheOf(ResourceDescriptor resource)
    {
        foreach (var (kind, cache) in _caches)
        {
            if (kind == resource.Kind) return cache;
        }

        throw new InvalidOperationException(
            $"the reconciler reads {resource.QualifiedName} but its Interest does not declare them");
    }
}
