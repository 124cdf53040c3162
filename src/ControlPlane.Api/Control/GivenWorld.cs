using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Control;

/// <summary>An immutable in-memory world for unit tests. Create one with <see cref="World.Of"/>.</summary>
public sealed class GivenWorld : World, IKnownObjects
{
    private readonly ImmutableSortedDictionary<string, ResourceObject> _objects;
    private readonly long _revision;
    private readonly ImmutableDictionary<(string Key, string Input), string> _callResults;

    private GivenWorld(
        ImmutableSortedDictionary<string, ResourceObject> objects, long revision, DateTimeOffset now,
        ImmutableDictionary<(string Key, string Input), string> callResults)
    {
        _callResults = callResults;
        _objects = objects;
        _revision = revision;
        Now = now;
    }

    internal static GivenWorld Empty { get; } = new(
        ImmutableSortedDictionary.Create<string, ResourceObject>(StringComparer.Ordinal), 0,
        new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero), ImmutableDictionary<(string, string), string>.Empty);

    /// <summary>The current time: January 1, 2026, unless set with <see cref="At"/>.</summary>
    public override DateTimeOffset Now { get; }

    /// <summary>Returns a copy of this world at another time.</summary>
    public GivenWorld At(DateTimeOffset now) => new(_objects, _revision, now, _callResults);

    /// <summary>Returns a copy of this world with a stubbed result for a <c>Plan.Call</c>.</summary>
    public GivenWorld WithCallResult(string key, string input, string result) =>
        new(_objects, _revision, Now, _callResults.SetItem((key, input), result));

    /// <summary>Returns a copy of this world with the object added or replaced.</summary>
    public GivenWorld With(IResource item)
    {
        var manifest = item.ToManifest();
        return With(manifest.Resource, (JsonObject)manifest.Document.DeepClone());
    }

    /// <summary>Returns a copy of this world with an offer for the Framework that a plan has requested.</summary>
    /// <param name="count">The number of tasks that fit.</param>
    public GivenWorld WithOffer(
        IResource owner, string nodeName, int count, IReadOnlyDictionary<string, string>? nodeLabels = null)
    {
        var framework = OwnedBy<Framework>(owner).FirstOrDefault() ?? throw new InvalidOperationException(
            $"{owner.Metadata.Name} has not requested offers: apply a plan with RequestOffers first");
        var resources = framework.Spec.Resources?.ToDictionary(one => one.Key, one => Enumerable
            .Repeat(Quantity.Parse(one.Value), count).Aggregate((sum, next) => sum + next).ToString()) ?? [];
        resources["pods"] = $"{count}";
        var name = framework.Metadata.Name;
        return With(new Offer
        {
            Metadata = new() { Namespace = framework.Metadata.Namespace, Name = $"{name}-{_revision}" },
            Spec = new() { Framework = name, NodeName = nodeName, NodeLabels = nodeLabels, Resources = resources },
        });
    }

    /// <summary>Returns the world that results from applying a plan.</summary>
    public GivenWorld After(Plan plan)
    {
        var expanded = plan.Expand(this);
        if (expanded.Failures is [var failure, ..])
        {
            throw new InvalidOperationException($"{failure.Subject}: {failure.Error.Message}", failure.Error);
        }

        return expanded.Steps.Aggregate(this, (world, step) => world.After(step));
    }

    public override T? Get<T>(string? @namespace, string name) where T : class =>
        Find(new(T.Resource, @namespace, name))?.As<T>();

    public override IEnumerable<T> All<T>(string? @namespace = null) =>
        _objects.Values.Where(item => item.Resource == T.Resource)
            .Where(item => @namespace is null || item.Namespace == @namespace).Select(item => item.As<T>());

    public override IEnumerable<T> OwnedBy<T>(IResource owner)
    {
        var manifest = owner.ToManifest();
        return ControlledBy(manifest.Resource.Kind.Kind, manifest.Metadata.Name, owner.Metadata.Uid)
            .Where(item => item.Resource == T.Resource).Select(item => item.As<T>());
    }

    public override IEnumerable<Pod> PodsOnNode(string nodeName) =>
        All<Pod>().Where(pod => pod.Spec.NodeName == nodeName);

    public override string? CallResult(string key, string input) => _callResults.GetValueOrDefault((key, input));

    /// <inheritdoc/>
    public bool IsOwnedKind(ResourceDescriptor resource) => true;

    /// <inheritdoc/>
    public ResourceObject? Find(ResourceKey key) => _objects.GetValueOrDefault(key.ToString());

    /// <inheritdoc/>
    public IEnumerable<ResourceObject> ControlledBy(OwnerReference controller) =>
        ControlledBy(controller.Kind, controller.Name, controller.Uid);

    // Test objects have a UID only if the test sets one, so match on the name too.
    private IEnumerable<ResourceObject> ControlledBy(string kind, string name, string uid) =>
        _objects.Values.Where(item => item.ToDocument().Items("metadata", "ownerReferences").Any(owner =>
            owner.Flag("controller") == true && owner.Text("kind") == kind && owner.Text("name") == name
                && owner.Text("uid") == uid));

    private GivenWorld After(PlanStep step) => step switch
    {
        PlanStep.Create create when Find(KeyOf(create.Resource, create.Document)) is null =>
            With(create.Resource, (JsonObject)create.Document.DeepClone()),
        PlanStep.Delete delete => new(_objects.Remove(delete.Key.ToString()), _revision + 1, Now, _callResults),
        PlanStep.Patch patch when Find(patch.Key) is { } existing => With(
            patch.Key.Resource,
            Patches.Patch.Apply(patch.Kind, existing.ToDocument(), patch.Body, patch.Key.Resource)),
        PlanStep.Respond respond => AfterResponse(respond.Offer, respond.Response.Pods),
        _ => this,
    };

    private GivenWorld AfterResponse(ResourceKey key, IReadOnlyList<JsonObject> pods)
    {
        var offer = Find(key)?.As<Offer>() ?? throw new InvalidOperationException($"{key} was already answered");
        if (pods.Count > offer.Count)
        {
            throw new InvalidOperationException($"{key} is for {offer.Count} tasks, and the plan has {pods.Count}");
        }

        var world = After(new PlanStep.Delete(key, "", null, null));
        foreach (var pod in pods.Select(pod => (JsonObject)pod.DeepClone()))
        {
            pod.Metadata()["namespace"] = key.Namespace;
            pod.ObjectOrNew("spec")["nodeName"] = offer.Spec.NodeName;
            world = world.Find(KeyOf(Pod.Resource, pod)) is { } existing
                ? throw new InvalidOperationException($"{existing.Key} already exists")
                : world.With(Pod.Resource, pod);
        }

        return world;
    }

    private GivenWorld With(ResourceDescriptor resource, JsonObject document)
    {
        var metadata = document.ObjectOrNew("metadata");
        var key = KeyOf(resource, document);
        var revision = _revision + 1;
        metadata["resourceVersion"] = revision.ToString(CultureInfo.InvariantCulture);
        var item = new ResourceObject(
            resource, key.Namespace, key.Name, metadata.Text("uid"), revision,
            JsonBytes.Of(document));
        return new(_objects.SetItem(key.ToString(), item), revision, Now, _callResults);
    }

    private static ResourceKey KeyOf(ResourceDescriptor resource, JsonObject document) => new(
        resource, resource.IsNamespaced ? document.Text("metadata", "namespace") : null,
        document.Text("metadata", "name"));
}
