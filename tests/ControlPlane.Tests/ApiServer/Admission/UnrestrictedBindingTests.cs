using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class UnrestrictedBindingTests
{
    [Theory]
    [InlineData("create", "kind: User, name: ann", "", true)]
    [InlineData("'*'", "kind: Group, name: 'system:authenticated'", "", true)]
    [InlineData("get", "kind: User, name: ann", "", false)]
    [InlineData("create", "kind: ServiceAccount, name: operator", "", false)]
    [InlineData("create", "kind: User, name: ann", "pod-security.kubernetes.io/enforce: baseline", false)]
    [InlineData("create", "kind: User, name: ann", "pod-security.kubernetes.io/enforce: privileged", false)]
    public async Task Letting_people_create_pods_without_a_Pod_Security_level_draws_a_warning(
        string verb, string subject, string labels, bool warns)
    {
        const string InTeam = "metadata: {namespace: team}";
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Namespace.Resource, "team", $"metadata: {{labels: {{{labels}}}}}");
        await api.CreateAsync(RbacResources.OfKind("Role"), "r",
            $"{InTeam}, rules: [{{apiGroups: [''], resources: [pods], verbs: [{verb}]}}]");
        var request = TestPipeline.Request();

        await api.CreateAsync(RbacResources.OfKind("RoleBinding"), "r",
            $"{InTeam}, roleRef: {{kind: Role, name: r}}, subjects: [{{{subject}}}]", request);

        Assert.Equal(warns, request.Warnings.Any(warning => warning.Contains("kubectl label namespace team")));
    }
}
