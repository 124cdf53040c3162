using System.Reflection;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Records;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Controllers.Runtime.Plugins;
using ControlPlane.Plugin;

namespace ControlPlane.Tests.Plugin;

/// <summary>Tests the types of kinds that a plug-in does not define.</summary>
public sealed class ExternalKindTests
{
    [Fact]
    public void Every_built_in_kind_that_can_be_watched_has_a_type_that_can_be_owned_and_read()
    {
        var own = GetType().GetMethod(nameof(OwnAndRead), BindingFlags.NonPublic | BindingFlags.Static)!;
        var typed = typeof(IResource).Assembly.GetExportedTypes().Concat(typeof(Ingress).Assembly.GetExportedTypes())
            .Where(type => type.IsSealed && type != typeof(Manifest) && type.IsAssignableTo(typeof(IResource)))
            .Select(type => ObjectKeys.FeedName((ResourceDescriptor)own.MakeGenericMethod(type).Invoke(null, null)!));
        // Versions of one kind share a feed, and one of them is enough.
        var served = KindTable.Served.All.Where(kind => kind.Verbs.Contains("watch")).Select(ObjectKeys.FeedName);
        Assert.Empty(served.Except(typed.ToList()));
    }

    [Fact]
    public void An_unstructured_object_keeps_fields_outside_its_spec()
    {
        var json = """{"metadata":{"name":"r"},"rules":[{"verbs":["get"]}]}""";
        var role = new ResourceObject(Role.Resource, "ns", "r", "", 1, Encoding.UTF8.GetBytes(json)).As<Role>();
        Assert.Equal("get", role.OtherFields["rules"][0].GetProperty("verbs")[0].GetString());
        Assert.Equal("""[{"verbs":["get"]}]""", ((IResource)role).ToManifest().Document["rules"]!.ToJsonString());
    }

    [Fact]
    public void A_record_can_describe_a_built_in_kind() => Assert.Equal(Service.Resource, MyService.Resource);

    [Theory]
    [InlineData("A=1 B=2", """[{"type":"A","value":1,"note":"a"},{"type":"B","value":2,"note":"b"}]""")]
    [InlineData("B=3 A=1", """[{"type":"B","value":3,"note":"b"},{"type":"A","value":1,"note":"a"}]""")]
    [InlineData("C=1 B=2", """[{"type":"C","value":1},{"type":"B","value":2,"note":"b"}]""")]
    [InlineData("A=2 A=1", """[{"type":"A","value":2},{"type":"A","value":1,"note":"a"}]""")]
    public void A_status_write_keeps_the_fields_that_the_record_does_not_declare(string items, string expected)
    {
        var world = World.Of(new Manifest(Gauge.Resource, JsonNode.Parse("""
            {"metadata":{"name":"g","namespace":"ns"},"spec":{"other":1},"status":{"other":2,
             "items":[{"type":"A","value":1,"note":"a"},{"type":"B","value":2,"note":"b"}]}}
            """)!.AsObject()));
        var gauge = world.Get<Gauge>("ns", "g")!;
        var status = new GaugeStatus([.. items.Split(' ').Select(item => new Reading(item[..1], item[2] - '0'))], true);
        var stored = world.After(new Plan().SetStatus(gauge, gauge with { Status = status }))
            .Find(new(Gauge.Resource, "ns", "g"))!.ToDocument();
        Assert.Equal($$"""{"other":2,"items":{{expected}},"ready":true}""", stored["status"]!.ToJsonString());
        Assert.Equal("""{"other":1}""", stored["spec"]!.ToJsonString());
    }

    [Theory]
    [InlineData("Website.website-controller", "^website.website-controller$")]
    [InlineData("my_plugin", "^my-plugin-[0-9a-f]{8}$")]
    [InlineData("_", "^[0-9a-f]{8}$")]
    [InlineData("a-very-long-name-of-a-plug-in.and-a-very-long-name-of-a-controller", "^[a-z-]{47}[0-9a-f]{8}$")]
    public void Any_name_becomes_valid_in_a_finalizer(string name, string pattern) =>
        Assert.Matches(pattern, PluginContext.SlugOf(name));

    private static ResourceDescriptor OwnAndRead<T>() where T : class, IResource<T>
    {
        var owner = new ServiceCIDR { Metadata = new() { Name = "owner", Uid = "u" } };
        var metadata = new JsonObject { ["name"] = "child", ["namespace"] = "ns" };
        var world = World.Of(owner)
            .After(new Plan().Own(owner, new Manifest(T.Resource, new() { ["metadata"] = metadata })));
        Assert.Equal("child", Assert.Single(world.OwnedBy<T>(owner)).Metadata.Name);
        return T.Resource;
    }

    public sealed record NoFields;

    public sealed record Reading(string Type, int Value);

    public sealed record GaugeStatus(IReadOnlyList<Reading> Items, bool? Ready);

    [Resource("example.dev/v1", "gauges", IsExternal = true)]
    public sealed record Gauge : Custom<Gauge, NoFields, GaugeStatus>;

    [Resource("v1", "services", IsExternal = true)]
    public sealed record MyService : Custom<MyService, NoFields, NoFields>;
}
