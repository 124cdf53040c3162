using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class BindingLevelTests
{
    private const string InTeam = "metadata: {namespace: team}";
    private const string Ann = "kind: User, name: ann";
    private const string CreatesPods = "apiGroups: [''], resources: [pods], verbs: [create]";
    private const string Privileged = "pod-security.kubernetes.io/enforce: privileged";

    [Theory]
    [InlineData(CreatesPods, Ann, "", true)]
    [InlineData(CreatesPods, "kind: Group, name: 'system:authenticated'", "", true)]
    [InlineData(CreatesPods, "kind: User, name: 'system:ci:team:shop:1'", "", true)]
    [InlineData("apiGroups: [apps], resources: [deployments], verbs: [patch]", Ann, "", true)]
    [InlineData("apiGroups: [''], resources: [pods], verbs: [get]", Ann, "", false)]
    [InlineData(CreatesPods, "kind: ServiceAccount, name: operator", "", false)]
    [InlineData(CreatesPods, Ann, Privileged, false)]
    public async Task Letting_people_run_pods_in_a_namespace_without_a_level_rules_out_pods_on_the_host(
        string rule, string subject, string labels, bool isRestricted)
    {
        foreach (var isRoleFirst in (bool[])[true, false])
        {
            await using var api = await StartAsync(labels);
            if (isRoleFirst) await CreateRoleAsync(api, rule);
            await BindAsync(api, subject);
            if (!isRoleFirst) await CreateRoleAsync(api, rule);

            var error = await Record.ExceptionAsync(() => CreateHostPodAsync(api));

            Assert.Equal(isRestricted, error is not null);
            if (error is not null) Assert.Contains("violates PodSecurity \"baseline:latest\"", error.Message);
        }
    }

    [Fact]
    public async Task A_binding_is_rejected_if_the_level_would_stop_existing_work()
    {
        await using var api = await StartAsync("");
        await CreateRoleAsync(api, CreatesPods);
        await CreateHostPodAsync(api);

        var error = await Assert.ThrowsAsync<ApiException>(() => BindAsync(api, Ann));

        Assert.Contains("Pod host would violate baseline", error.Message);
        Assert.Contains("kubectl label namespace team", error.Message);
    }

    [Theory]
    [InlineData("", true)]
    [InlineData(Privileged, false)]
    public async Task A_ClusterRole_that_follows_its_binding_sets_the_level_too(string labels, bool isRestricted)
    {
        await using var api = await StartAsync(labels);
        await BindAsync(api, Ann, "ClusterRole");
        await api.CreateAsync(RbacResources.ClusterRoles, "r", $"rules: [{{{CreatesPods}}}]");

        var error = await Record.ExceptionAsync(() => CreateHostPodAsync(api));

        Assert.Equal(isRestricted, error is not null);
        if (error is not null) Assert.Contains("violates PodSecurity \"baseline:latest\"", error.Message);
    }

    private static async Task<TestPipeline> StartAsync(string labels)
    {
        var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Namespace.Resource, "team", $"metadata: {{labels: {{{labels}}}}}");
        return api;
    }

    private static async Task CreateRoleAsync(TestPipeline api, string rule) =>
        await api.CreateAsync(RbacResources.OfKind("Role"), "r", $"{InTeam}, rules: [{{{rule}}}]");

    private static async Task BindAsync(TestPipeline api, string subject, string roleKind = "Role") =>
        await api.CreateAsync(RbacResources.OfKind("RoleBinding"), "r",
            $"{InTeam}, roleRef: {{kind: {roleKind}, name: r}}, subjects: [{{{subject}}}]");

    private static async Task CreateHostPodAsync(TestPipeline api) => await api.CreateAsync(
        Pod.Resource, "host", $"{InTeam}, spec: {{hostPID: true, containers: [{{name: c, image: i}}]}}");
}
