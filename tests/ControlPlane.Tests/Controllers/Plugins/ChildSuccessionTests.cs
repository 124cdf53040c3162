using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.ResourceQuotas;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Controllers.Plugins;

/// <summary>An owner renames its child from <c>old</c> to <c>new</c>, against the real admission.</summary>
public sealed class ChildSuccessionTests
{
    private const string Port = "'spec':{'type':'NodePort','ports':[{'port':80,'nodePort':30080}]}";
    private const string Claim = "'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1'}}}";

    private readonly TestApi _api = new();
    private readonly ServiceAccount _owner;
    private ResourceDescriptor _kind = null!;

    public ChildSuccessionTests() =>
        _owner = _api.Create(ServiceAccount.Resource, Given.Parse("{'metadata':{'name':'o'}}")).As<ServiceAccount>();

    [Theory]
    [InlineData("new", "configmaps", "'data':{}", "'data':{}", "{'configmaps':'1'}")]
    [InlineData("new", "configmaps", "'data':{}", "'data':{}", "{'configmaps':'1'}", "{'count/configmaps':'1'}")]
    [InlineData("new", "services", Port, Port)]
    [InlineData("new", "services", Port, Port, "{'services':'1'}")]
    [InlineData("old", "configmaps", "'data':{}", "'data':{}", "{'configmaps':'0'}")]
    [InlineData("old", "configmaps", "'data':{}", "'data':{}", "{'configmaps':'1'}", "{'configmaps':'0'}")]
    [InlineData("old", "configmaps", "'data':{}", "'data':{'no key':''}", "{'configmaps':'1'}")]
    [InlineData("old", "services", Port, "'spec':{'type':'NodePort','ports':[{'port':0,'nodePort':30080}]}")]
    [InlineData("old", "services", "'spec':{'ports':[{'port':80}]}", Port, "{'services.nodeports':'0'}")]
    [InlineData("old", "secrets", "'data':{}", "'data':{}", "{'secrets':'1'}")]
    [InlineData("old", "persistentvolumeclaims", Claim, Claim, "{'persistentvolumeclaims':'1'}")]
    public async Task An_old_child_goes_first_only_if_that_alone_admits_its_successor(
        string survivor, string plural, string old, string successor, params string[] quotas)
    {
        await StartAsync(plural, old, quotas);

        await ReconcileAsync(new Plan().Own(_owner, Child("new", successor)));

        Assert.Equal([survivor], Names);
    }

    [Fact]
    public async Task An_old_child_stays_if_another_service_holds_the_port()
    {
        await StartAsync("services", "'spec':{'ports':[{'port':80}]}");
        _api.Create(_kind, Child("other", Port).Document);

        await ReconcileAsync(new Plan().Own(_owner, Child("new", Port)));

        Assert.Equal(["old", "other"], Names);
    }

    [Fact]
    public async Task An_old_child_stays_if_another_new_child_is_invalid()
    {
        await StartAsync("configmaps", "'data':{}", "{'configmaps':'1'}");

        await ReconcileAsync(new Plan().Own(_owner, Child("new", "'data':{}"), Child("bad", "'data':{'no key':''}")));

        Assert.Equal(["old"], Names);
    }

    [Fact]
    public async Task Pruning_waits_for_every_group_that_declares_children()
    {
        await StartAsync("configmaps", "'data':{}");
        _api.Reject = (_, key) => key.Name == "bad" ? ApiErrors.Forbidden(key.Resource, key.Name, "denied") : null;
        var plan = new Plan();
        plan.Independently("a", () => plan.Own(_owner, Child("bad", "'data':{}")));
        plan.Independently("b", () => plan.Own(_owner, Child("new", "'data':{}")));

        await ReconcileAsync(plan);
        Assert.Equal(["new", "old"], Names);

        _api.Reject = (_, _) => null;
        await ReconcileAsync(plan);
        Assert.Equal(["bad", "new"], Names);
    }

    [Fact]
    public async Task An_old_child_makes_no_room_while_the_group_of_its_successor_is_rejected()
    {
        await StartAsync("configmaps", "'data':{}", "{'configmaps':'1'}");
        _api.Reject = (_, key) => key.Name == "bad" ? ApiErrors.Forbidden(key.Resource, key.Name, "denied") : null;
        var plan = new Plan();
        plan.Independently("a", () => plan.Create(_kind, Given.Parse("{'metadata':{'name':'bad','namespace':'ns'}}")));
        plan.Independently("a", () => plan.Own(_owner, Child("new", "'data':{}")));
        plan.Independently("b", () => plan.Own(_owner, Child("other", "'data':{}")));

        await ReconcileAsync(plan);

        Assert.Equal(["old"], Names);
    }

    private IEnumerable<string> Names => _api.All(_kind, "ns").Select(item => item.Name);

    private async Task StartAsync(string plural, string old, params string[] quotas)
    {
        _kind = KindTable.Served.All.First(resource => resource.Plural == plural);
        await ReconcileAsync(new Plan().Own(_owner, Child("old", old)));
        foreach (var (index, hard) in quotas.Index())
        {
            _api.Create(
                ResourceQuota.Resource, Given.Parse($"{{'metadata':{{'name':'q{index}'}},'spec':{{'hard':{hard}}}}}"));
        }
    }

    private Manifest Child(string name, string fields) =>
        new(_kind, Given.Parse($"{{'metadata':{{'name':'{name}'}},{fields}}}"));

    // The second round creates what the first made room for.
    private async Task ReconcileAsync(Plan plan)
    {
        var executor = new PlanExecutor(_api, new(_api, TimeProvider.System, NullLogger.Instance), "test");
        for (var round = 0; round < 2; round++)
        {
            await executor.ExecuteAsync(plan.Expand(new Stored(_api, _kind)), TestContext.Current.CancellationToken);
        }
    }

    private sealed class Stored(TestApi api, ResourceDescriptor kind) : IKnownObjects
    {
        public string FieldManager => "test";

        public bool IsOwnedKind(ResourceDescriptor resource) => true;

        public ResourceObject? Find(ResourceKey key) => api.Find(key);

        public IEnumerable<ResourceObject> ControlledBy(OwnerReference controller) =>
            api.All(kind).Where(item => Lineage.Read(item.Content.Span).ControllerUid == controller.Uid);
    }
}
