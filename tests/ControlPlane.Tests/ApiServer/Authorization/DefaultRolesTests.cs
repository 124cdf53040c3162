using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Reads;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Authorization;

public sealed class DefaultRolesTests
{
    private static readonly Caller Joe = new("joe", [Caller.Authenticated]);
    private static readonly AccessRequest Discovery = AccessRequest.ForPath("get", "/apis");

    [Fact]
    public async Task Administrators_agents_join_tokens_and_health_checks_need_no_stored_role()
    {
        await using var api = await TestPipeline.StartAsync();
        var authorizer = api.Pipeline.Authorizer;
        Assert.False(authorizer.Allows(Joe, Discovery));
        Assert.True(authorizer.Allows(new("admin", [Caller.Masters]), new("list", "", "secrets", null, "a", null, "")));
        Assert.True(authorizer.Allows(new("agent", [Caller.Nodes]), new("watch", "", "pods", null, null, null, "")));
        Assert.True(authorizer.Allows(
            new("new", [Caller.Joining]), AccessRequest.ForPath("post", INodeAuthority.JoinPath)));
        Assert.True(authorizer.Allows(Caller.Anonymous, AccessRequest.ForPath("get", "/readyz")));
    }

    [Fact]
    public async Task The_defaults_are_valid_and_canonical_and_a_restart_writes_nothing()
    {
        await using var api = await TestPipeline.StartAsync();
        var context = api.Pipeline.Context;
        await RoleBootstrap.RunAsync(context, default);
        var revision = context.Store.Latest.Revision;
        foreach (var role in DefaultRoles.Load())
        {
            var key = new ResourceKey(
                RbacResources.OfKind(role.Text("kind")), role.TextOrNull("metadata", "namespace"),
                role.Text("metadata", "name"));
            await api.PatchAsync(key, "metadata: {}");
        }

        await RoleBootstrap.RunAsync(context, default);
        Assert.Equal(revision, context.Store.Latest.Revision);
    }

    [Theory]
    [InlineData("true", true)]
    [InlineData("false", false)]
    public async Task A_restart_restores_removed_rules_and_keeps_added_ones(string autoUpdate, bool isRestored)
    {
        await using var api = await TestPipeline.StartAsync();
        await RoleBootstrap.RunAsync(api.Pipeline.Context, default);
        var key = new ResourceKey(RbacResources.ClusterRoles, null, "system:discovery");
        await api.PatchAsync(key, "rules: [{verbs: [get], nonResourceURLs: [/metrics]}],"
            + $" metadata: {{annotations: {{rbac.authorization.kubernetes.io/autoupdate: '{autoUpdate}'}}}}");
        var uid = (await api.Pipeline.GetAsync(key, Freshness.Consistent, default)).Uid;
        Assert.False(api.Pipeline.Authorizer.Allows(Joe, Discovery));

        await RoleBootstrap.RunAsync(api.Pipeline.Context, default);
        Assert.Equal(isRestored, api.Pipeline.Authorizer.Allows(Joe, Discovery));
        Assert.True(api.Pipeline.Authorizer.Allows(Joe, AccessRequest.ForPath("get", "/metrics")));
        Assert.Equal(uid, (await api.Pipeline.GetAsync(key, Freshness.Consistent, default)).Uid);
    }
}
