using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.ResourceQuotas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Harness.Backends;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class OfferAcceptanceTests
{
    private static readonly ResourceKey Key = new(Offer.Resource, "ns", "o");

    private readonly TestApi _api = new();

    public OfferAcceptanceTests()
    {
        _api.Create(Framework.Resource, Given.Parse("{'metadata':{'name':'f'},'spec':{'resources':{'cpu':1}}}"));
        _api.Create(Offer.Resource, Given.Parse("""
            {'metadata':{'name':'o'},'spec':{'framework':'f','nodeName':'n','resources':{'cpu':3,'pods':3},
             'hostPorts':[{'begin':19000,'end':19000}],'expiresAt':'2999-01-01T00:00:00Z'}}
            """));
    }

    [Fact]
    public async Task Of_concurrent_responses_one_creates_its_pods_in_one_revision()
    {
        var errors = await Task.WhenAll(Enumerable.Range(0, 8).Select(
            i => Task.Run(async () => await Record.ExceptionAsync(() => AcceptAsync(PodOf($"a{i}"), PodOf($"b{i}"))))));
        Assert.Equal(7, errors.OfType<ApiException>().Count(error => error.IsConflict));
        var revision = _api.Find(Key)!.ResourceVersion;
        Assert.Equal([revision, revision], _api.All(Pod.Resource).Select(pod => pod.ResourceVersion));
        Assert.All(_api.All<Pod>(),
            pod => Assert.Equal(("n", "f"), (pod.Spec.NodeName, pod.Metadata.ControllerRef!.Name)));
    }

    [Theory]
    [InlineData("b", "'resources':{'limits':{'cpu':3}}", "", "they request cpu: 4, and the offer has 3")]
    [InlineData("b", "'resources':{'requests':{'memory':1}}", "", "memory: 1, and the offer has 0")]
    [InlineData("b", "'ports':[{'containerPort':80}]", "'hostNetwork':true,", "host port 80 is not offered")]
    [InlineData("b", "'ports':7", "", "ports")]
    [InlineData("b", "'tty':false", "'nodeName':'m',", "the offer has \"n\"")]
    [InlineData("a", "'tty':false", "", "another pod is also named \"a\"")]
    [InlineData("B!", "'tty':false", "", "metadata.name")]
    public async Task One_bad_pod_creates_none_and_leaves_the_offer_open(
        string name, string container, string spec, string message)
    {
        var bad = Given.PodDocument(name, $"{{{spec}'containers':[{{'name':'c','image':'i',{container}}}]}}");
        Assert.Contains(message, (await Assert.ThrowsAsync<ApiException>(() => AcceptAsync(PodOf("a"), bad))).Message);
        Assert.Empty(_api.All<Pod>());
        Assert.True(_api.Find(Key)!.As<Offer>().IsOpen);
    }

    [Fact]
    public async Task An_open_offer_counts_against_the_queue_limit_of_a_pod_that_names_its_node()
    {
        _api.Create(Queue.Resource, Given.Parse("{'metadata':{'name':'default'},'spec':{'limit':{'cpu':3}}}"));
        Assert.Contains("It uses 3", Assert.Throws<ApiException>(CreateBoundPod).Message);
        await AcceptAsync(PodOf("a"));
        CreateBoundPod();
        Assert.Equal(["a", "b"], _api.All<Pod>().Select(pod => pod.Metadata.Name));

        void CreateBoundPod()
        {
            var pod = PodOf("b");
            pod["spec"]!["nodeName"] = "n";
            _api.Create(Pod.Resource, pod);
        }
    }

    [Fact]
    public async Task A_quota_counts_all_pods_of_a_response()
    {
        _api.Create(ResourceQuota.Resource, Given.Parse("{'metadata':{'name':'q'},'spec':{'hard':{'cpu':2}}}"));
        var error = await Assert.ThrowsAsync<ApiException>(() => AcceptAsync(PodOf("a"), PodOf("b"), PodOf("c")));
        Assert.Contains("exceeded quota", error.Message);
        await AcceptAsync(PodOf("a"), PodOf("b"));
        Assert.Equal("2", _api.All<ResourceQuota>()[0].Status.Used!["cpu"]);
    }

    [Fact]
    public async Task A_webhook_sees_each_pod_once_and_its_changes_must_fit()
    {
        await using var backend = await FakeBackend.StartAsync();
        var hook = TestPipeline.Parse(backend.Webhook("double", FakeBackend.Patched(
            """[{"op":"replace","path":"/spec/containers/0/resources/requests/cpu","value":"2"}]""")));
        hook["rules"] = new JsonArray(
            Given.Parse("{'operations':['CREATE'],'apiGroups':[''],'apiVersions':['v1'],'resources':['pods']}"));
        _api.Create(KindTable.Served.Get(new("admissionregistration.k8s.io", "v1", "MutatingWebhookConfiguration")),
            new() { ["metadata"] = new JsonObject { ["name"] = "w" }, ["webhooks"] = new JsonArray(hook) });
        var error = await Assert.ThrowsAsync<ApiException>(() => AcceptAsync(PodOf("a"), PodOf("b")));
        Assert.Contains("they request cpu: 4", error.Message);
        await AcceptAsync(PodOf("a"));
        Assert.Equal(3, backend.Reviews.Count);
    }

    [Fact]
    public async Task Not_even_an_administrator_writes_an_offer()
    {
        var error = await Assert.ThrowsAsync<ApiException>(() => _api.For(new("admin", [Caller.Masters])).CreateAsync(
            Offer.Resource, "ns", """{"metadata":{"name":"forged"}}"""u8.ToArray(), WriteQuery.Default, default));
        Assert.Contains("only the scheduler writes offers", error.Message);
    }

    [Fact]
    public async Task Accepting_needs_the_permission_to_create_pods()
    {
        _api.Create(KindTable.Served.Get(new("rbac.authorization.k8s.io", "v1", "Role")), Given.Parse(
            "{'metadata':{'name':'r'},'rules':[{'verbs':['*'],'apiGroups':['controlplane.dev'],'resources':['*']}]}"));
        _api.Create(KindTable.Served.Get(new("rbac.authorization.k8s.io", "v1", "RoleBinding")), Given.Parse(
            "{'metadata':{'name':'r'},'roleRef':{'kind':'Role','name':'r'},'subjects':[{'kind':'User','name':'u'}]}"));
        var user = _api.For(new("u", [Caller.Authenticated]));
        var error = await Assert.ThrowsAsync<ApiException>(
            () => user.RespondToOfferAsync(Key, new([PodOf("a")]), WriteQuery.Default, default));
        Assert.Contains("cannot create resource \"pods\"", error.Message);
        await user.RespondToOfferAsync(Key, new([]), WriteQuery.Default, default);
    }

    [Theory]
    [InlineData("{'pod':[]}", "unknown field; use pods")]
    [InlineData("{'pods':[null]}", "must be a list of pods")]
    [InlineData("{'refuseSeconds':-1}", "must be an integer between")]
    public void A_malformed_response_is_not_taken_for_a_decline(string body, string message) =>
        Assert.Contains(
            message, Assert.Throws<ApiException>(() => OfferResponse.Parse(Given.Parse(body), "o")).Message);

    private static JsonObject PodOf(string name) => Given.PodDocument(name, Given.Requesting("1"));

    private Task AcceptAsync(params JsonObject[] pods) =>
        _api.RespondToOfferAsync(Key, new(pods), WriteQuery.Default, default);
}
