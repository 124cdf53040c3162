using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.ApiServer.Authorization;

public sealed class UsagePrivacyTests
{
    private readonly TestApi _api = new();

    public UsagePrivacyTests()
    {
        foreach (var team in (string[])["blue", "red"])
        {
            Create(Namespace.Resource, $"metadata: {{name: {team}, labels: {{controlplane.dev/queue: {team}}}}}");
            Create(QueueUsage.Resource, $"metadata: {{name: {team}}}, {DayOf(team)}");
        }

        Create(Rbac("clusterroles"),
            "metadata: {name: pods}, rules: [{apiGroups: [''], verbs: [list], resources: [pods]}]");
        Create(Rbac("clusterroles"), "metadata: {name: usage}, "
            + "rules: [{apiGroups: [controlplane.dev], verbs: [get, list, watch], resources: [queueusages]}]");
        Create(Rbac("clusterrolebindings"), $"metadata: {{name: usage}}, {Binding("usage", "Group", "all")}");
        Create(Rbac("clusterrolebindings"), $"metadata: {{name: pods}}, {Binding("pods", "User", "operator")}");
        Create(Rbac("rolebindings"), $"metadata: {{name: pods, namespace: blue}}, {Binding("pods", "User", "ann")}");
    }

    [Theory]
    [InlineData("ann", "blue 7 blue-user; red 7")]
    [InlineData("operator", "blue 7 blue-user; red 7 red-user")]
    [InlineData("stranger", "blue 7; red 7")]
    public async Task A_team_gets_all_totals_and_only_its_own_users(string user, string expected)
    {
        var stop = TestContext.Current.CancellationToken;
        var client = _api.For(new Caller(user, ["all"]));
        var list = await client.ListAsync(QueueUsage.Resource, ListQuery.All, stop);
        Assert.Equal(expected, Describe(list.Items));
        Assert.Equal(expected, Describe(await Task.WhenAll(list.Items.Select(one => client.GetAsync(one.Key, stop)))));

        foreach (var one in list.Items) _api.Patch(one.Key, TestPipeline.Parse("metadata: {labels: {a: b}}"));
        var events = await client.WatchAsync(QueueUsage.Resource, ListQuery.All, list.Revision, stop)
            .Where(one => one.Type == WatchEventType.Modified).Take(2).ToListAsync(stop);
        Assert.Equal(expected, Describe(events.Select(one => one.Object!)));
    }

    private static string Describe(IEnumerable<ResourceObject> usages) => string.Join("; ",
        from usage in usages
        let day = usage.As<QueueUsage>().Days.Single()
        select $"{usage.Name} {day.CpuMilliSeconds} {day.Users?.Single().Name}".TrimEnd());

    private static string DayOf(string team) =>
        $"days: [{{date: '2026-01-01', cpuMilliSeconds: 7, users: [{{name: {team}-user, cpuMilliSeconds: 7}}]}}]";

    private static string Binding(string role, string kind, string name) =>
        $"roleRef: {{kind: ClusterRole, name: {role}}}, subjects: [{{kind: {kind}, name: {name}}}]";

    private static ResourceDescriptor Rbac(string plural) =>
        ResourceFacts.Of("rbac.authorization.k8s.io", "v1", plural);

    private void Create(ResourceDescriptor resource, string members) =>
        _api.Create(resource, TestPipeline.Parse(members));
}
