using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using static ControlPlane.Tests.Controllers.Plugins.PluginRig;

namespace ControlPlane.Tests.Controllers.Plugins;

/// <summary>
/// Tests plug-ins that own Secrets for the same ConfigMap. Its data list the Secrets that each plug-in declares.
/// </summary>
public sealed class ChildOriginTests : IAsyncDisposable
{
    private readonly PluginRig _rig = new();

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task Each_plugin_deletes_only_its_own_children()
    {
        var site = _rig.Create("site", """{"a":"a1 a2","b":"b1"}""");
        await _rig.StartAllAsync(Declaring("a"), Declaring("b"));
        await UntilAsync("a1:a.c a2:a.c b1:b.c");
        var uids = UidsOf("a1", "b1");
        _rig.Api.Patch(site.Key, Parse("""{"data":{"a":"a1 a3","b":"b1 b2"}}"""));
        await UntilAsync("a1:a.c a3:a.c b1:b.c b2:b.c");
        Assert.Equal(uids, UidsOf("a1", "b1"));
    }

    [Fact]
    public async Task A_child_of_two_plugins_is_deleted_by_the_last()
    {
        var site = _rig.Create("site", """{"a":"both","b":"both"}""");
        await _rig.StartAllAsync(Declaring("a"), Declaring("b"));
        await UntilAsync("both:a.c+b.c");
        var uids = UidsOf("both");
        _rig.Api.Patch(site.Key, Parse("""{"data":{"a":""}}"""));
        await UntilAsync("both:b.c");
        Assert.Equal(uids, UidsOf("both"));
        _rig.Api.Patch(site.Key, Parse("""{"data":{"b":""}}"""));
        await UntilAsync("");
    }

    [Fact]
    public async Task A_child_of_an_earlier_build_is_adopted_if_it_is_declared_and_otherwise_kept()
    {
        var site = _rig.Create("site", """{"a":"declared","earlier":"declared uncertain"}""");
        var world = World.Of(site.As<ConfigMap>());
        var earlier = Declaring("earlier").Reconciler.Reconcile(site.As<ConfigMap>(), world).Expand(world);
        foreach (var create in earlier.Steps.Cast<PlanStep.Create>()) _rig.Api.Create(Secret.Resource, create.Document);
        await UntilAsync("declared:anonymous uncertain:anonymous");
        var uids = UidsOf("declared", "uncertain");

        await _rig.StartAllAsync(Declaring("a"));
        await UntilAsync("declared:a.c uncertain:anonymous");
        Assert.Equal(uids, UidsOf("declared", "uncertain"));
        _rig.Api.Patch(site.Key, Parse("""{"data":{"a":""}}"""));
        await UntilAsync("uncertain:anonymous");
    }

    [Theory]
    [InlineData("first", false)]
    [InlineData("second", true)]
    public void A_rebuilt_plugin_may_replace_a_pod_only_if_it_has_changed(string image, bool mayReplace)
    {
        var site = _rig.Create("site").As<ConfigMap>();
        var create = (PlanStep.Create)Assert.Single(Owning("first").Expand(World.Of(site)).Steps);
        var pod = _rig.Api.Create(Pod.Resource, create.Document);
        var patch = (PlanStep.Patch)Assert.Single(Owning(image).Expand(new Rebuilt(pod)).Steps);
        Assert.Equal(mayReplace ? pod.Uid : null, patch.ReplacedUid);

        Plan Owning(string name) =>
            new Plan().Own(site, new Pod { Spec = new() { Containers = [new() { Name = "main", Image = name }] } });
    }

    private static (string Plugin, Scripted Reconciler) Declaring(string plugin) => (plugin, new((site, _) =>
    {
        var names = site.Data![plugin].Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return new Plan().Own(site, [.. names.Select(name => new Secret { Metadata = new() { Name = name } })]);
    }));

    private static string Describe(ResourceObject child)
    {
        var reconcilers = ChildAnnotations.On(child.ToDocument()).Select(ChildAnnotations.ReconcilerOf);
        return $"{child.Name}:{string.Join('+', reconcilers.Select(name => name ?? "anonymous").Order())}";
    }

    private string[] UidsOf(params string[] names) =>
        [.. names.Select(name => _rig.Api.Find<Secret>("ns", name)!.Metadata.Uid)];

    private Task UntilAsync(string children) => _rig.UntilAsync(
        () => string.Join(' ', _rig.Api.All(Secret.Resource, "ns").Select(Describe)) == children, children);

    private sealed class Rebuilt(ResourceObject child) : IKnownObjects
    {
        public string ChildAnnotation => ChildAnnotations.Of("a.c");

        public bool IsOwnedKind(ResourceDescriptor resource) => true;

        public ResourceObject? Find(ResourceKey key) => child;

        public IEnumerable<ResourceObject> ControlledBy(OwnerReference controller) => [child];
    }
}
