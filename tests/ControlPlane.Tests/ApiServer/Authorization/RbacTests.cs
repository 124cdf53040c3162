using ControlPlane.Api.Selectors;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Filters;
using ControlPlane.ApiServer.Live;
using ControlPlane.Harness;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Tests.ApiServer.Authorization;

/// <summary>Requests of users with roles. Each test has its own user, named like its namespace.</summary>
public sealed class RbacTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Reviews = "/apis/authorization.k8s.io/v1";
    private const string WhoAmI = "/apis/authentication.k8s.io/v1/selfsubjectreviews";

    [Theory]
    [InlineData("view", "GET", "/api/v1/namespaces/NS/pods", 200)]
    [InlineData("view", "GET", "/api/v1/namespaces/NS", 200)]
    [InlineData("view", "GET", "/apis/scheduling.k8s.io/v1beta1/namespaces/NS/podgroups", 200)]
    [InlineData("view", "GET", "/api/v1/namespaces/default/pods", 403)]
    [InlineData("view", "GET", "/api/v1/pods", 403)]
    [InlineData("view", "GET", "/api/v1/namespaces/NS/secrets", 403)]
    [InlineData("view", "GET", "/api/v1/namespaces/NS/pods/p/exec", 403)]
    [InlineData("view", "DELETE", "/api/v1/namespaces/NS/pods/p", 403)]
    [InlineData("edit", "DELETE", "/api/v1/namespaces/NS/pods/p", 404)]
    [InlineData("edit", "GET", "/apis/rbac.authorization.k8s.io/v1/namespaces/NS/roles", 403)]
    [InlineData("admin", "GET", "/apis/rbac.authorization.k8s.io/v1/namespaces/NS/roles", 200)]
    [InlineData("admin", "GET", "/apis/unknown.test/v1/namespaces/NS/things", 403)]
    [InlineData("cluster-admin", "GET", "/apis/unknown.test/v1/namespaces/NS/things", 404)]
    [InlineData("cluster-admin", "GET", "/api/v1/nodes", 403)]
    [InlineData("cluster-admin", "GET", "/api/v1/namespaces/NS/nodes", 404)]
    [InlineData("cluster-admin", "GET", "/api/v1/namespaces/NS/namespaces/default", 404)]
    [InlineData("cluster-admin", "GET", "/api/v1/namespaces?fieldSelector=metadata.name=NS", 403)]
    [InlineData("cluster-admin", "GET", "/metrics", 403)]
    public async Task A_default_role_applies_only_in_the_namespace_of_its_binding(
        string role, string method, string path, int code)
    {
        var space = await server.NewNamespaceAsync();
        await server.BindAsync(space, space, "ClusterRole", role);
        using var user = server.As(space);
        Assert.Equal(code, await user.CodeAsync(method, path.Replace("NS", space)));
    }

    [Theory]
    [InlineData("/mine", 200)]
    [InlineData("/theirs", 403)]
    [InlineData("", 403)]
    [InlineData("?fieldSelector=metadata.name=mine", 200)]
    [InlineData("?fieldSelector=metadata.name!=x,metadata.name==mine", 200)]
    [InlineData("?fieldSelector=metadata.name!=mine", 403)]
    [InlineData("?fieldSelector=metadata.name!=x\\,metadata.name=mine", 403)]
    [InlineData("?fieldSelector=metadata.name!=x&fieldSelector=metadata.name=mine", 403)]
    public async Task Resource_names_apply_to_lists_that_select_one_name(string suffix, int code)
    {
        var space = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(space, "mine");
        await server.CreateConfigMapAsync(space, "theirs");
        await server.GrantAsync(
            space, space, "apiGroups: [''], resources: [configmaps], resourceNames: [mine], verbs: [get, list]");
        using var user = server.As(space);
        var (actual, response) = await user.ResponseAsync("GET", $"/api/v1/namespaces/{space}/configmaps{suffix}");
        Assert.Equal(code, actual);
        if (code == 200) Assert.DoesNotContain("theirs", response!.ToJsonString());
    }

    [Fact]
    public async Task A_PUT_that_creates_needs_the_create_permission()
    {
        var space = await server.NewNamespaceAsync();
        var path = $"/apis/coordination.k8s.io/v1/namespaces/{space}/leases/a";
        using var user = server.As(space);
        await server.GrantAsync(space, space, "apiGroups: ['*'], resources: [leases], verbs: [update]");
        Assert.Equal(403, await user.CodeAsync("PUT", path, "metadata: {name: a}"));
        await server.GrantAsync(space, space, "apiGroups: ['*'], resources: [leases], verbs: [create]");
        Assert.Equal(201, await user.CodeAsync("PUT", path, "metadata: {name: a}"));
    }

    [Fact]
    public async Task An_apply_that_creates_needs_the_create_permission()
    {
        var space = await server.NewNamespaceAsync();
        using var user = server.As(space);
        foreach (var (verb, code) in new[] { ("patch", 403), ("create", 201) })
        {
            await server.GrantAsync(space, space, $"apiGroups: [''], resources: [configmaps], verbs: [{verb}]");
            var applied = await ServerFixture.SendAsync(
                user, "PATCH", $"/api/v1/namespaces/{space}/configmaps/a?fieldManager=a",
                RbacSetup.Json("apiVersion: v1, kind: ConfigMap, metadata: {name: a}"), "application/apply-patch+yaml");
            Assert.Equal(code, applied.Code);
        }
    }

    [Theory]
    [InlineData("ann", "/apis/apps/v1/namespaces/shop/deployments/web/scale",
        "kubectl create role ann-get-deployments-scale-web -n shop --verb=get --resource=deployments.apps/scale"
        + " --resource-name=web && kubectl create rolebinding ann-get-deployments-scale-web -n shop"
        + " --role=ann-get-deployments-scale-web --user=ann")]
    [InlineData("system:serviceaccount:a:b", "/metrics",
        "--non-resource-url=/metrics && kubectl create clusterrolebinding system-serviceaccount-a-b-get-metrics"
        + " --clusterrole=system-serviceaccount-a-b-get-metrics --serviceaccount=a:b")]
    [InlineData("it's $(me)", "/api/v1/nodes", "--clusterrole=it-s-me-list-nodes --user='it'\\''s $(me)'")]
    public async Task A_denial_ends_with_the_commands_that_grant_the_permission(string name, string path, string end)
    {
        using var user = server.As(name);
        Assert.EndsWith(end, (await user.ResponseAsync("GET", path)).Response.Text("message"));
    }

    [Fact]
    public async Task A_user_grants_only_what_the_user_holds_unless_allowed_to_escalate_or_bind()
    {
        var space = await server.NewNamespaceAsync();
        await server.BindAsync(space, space, "ClusterRole", "admin");
        using var user = server.As(space);
        var roles = RbacSetup.PathOf("Role", space);
        var bindings = RbacSetup.PathOf("RoleBinding", space);
        const string Quotas = "rules: [{apiGroups: [''], resources: [resourcequotas], verbs: [get, patch, delete]}]";
        Assert.Equal(201, await user.CodeAsync(
            "POST", roles, "metadata: {name: a}, rules: [{apiGroups: [''], resources: [pods/log], verbs: [get]}]"));
        Assert.Equal(201, await user.CodeAsync("POST", bindings, Binding("edit")));
        Assert.Equal(403, await user.CodeAsync("POST", bindings, Binding("cluster-admin")));
        Assert.Equal(404, await user.CodeAsync("POST", bindings, Binding("defined-later")));
        var (code, denial) = await user.ResponseAsync("PATCH", $"{roles}/a", Quotas);
        Assert.Equal(403, code);
        Assert.Contains(
            "is attempting to grant RBAC permissions not currently held:\n"
                + """{APIGroups:[""], Resources:["resourcequotas"], Verbs:["patch" "delete"]}""" + "\n",
            denial.Text("message"));

        await server.GrantAsync(
            space, space, "apiGroups: ['*'], resources: [roles], verbs: [escalate]",
            "apiGroups: ['*'], resources: [clusterroles], resourceNames: [cluster-admin], verbs: [bind]");
        Assert.Equal(200, await user.CodeAsync("PATCH", $"{roles}/a", Quotas));
        Assert.Equal(201, await user.CodeAsync("POST", bindings, Binding("cluster-admin")));

        static string Binding(string role) =>
            $"metadata: {{name: {role}}}, roleRef: {{kind: ClusterRole, name: {role}}}";
    }

    [Fact]
    public async Task Writing_cluster_roles_does_not_allow_aggregating_or_relabeling_stronger_ones()
    {
        await server.GrantAsync("author", null, "apiGroups: ['*'], resources: [clusterroles], verbs: [create, patch]");
        using var user = server.As("author");
        var roles = RbacSetup.PathOf("ClusterRole", null);
        Assert.Equal(403, await user.CodeAsync(
            "POST", roles, "metadata: {name: all}, aggregationRule: {clusterRoleSelectors: [{}]}"));
        var strong = $"{roles}/cluster-admin?dryRun=All";
        Assert.Equal(403, await user.CodeAsync("PATCH", strong, "metadata: {labels: {aggregate: x}}"));
        Assert.Equal(200, await user.CodeAsync("PATCH", strong, "metadata: {finalizers: [a.test/b]}"));

        var many = $"[{string.Join(", ", Enumerable.Range(0, 500).Select(index => $"n{index}"))}]";
        var (_, denial) = await user.ResponseAsync("POST", roles,
            $"metadata: {{name: huge}}, rules: [{{verbs: {many}, apiGroups: {many}, resources: {many}}}]");
        Assert.Contains("too many to check for escalation", denial.Text("message"));
    }

    [Fact]
    public async Task Each_part_of_an_impersonated_identity_needs_its_own_permission()
    {
        using var joe = server.As("ann", ServerFixture.NobodyToken);
        (string? Header, string Resource)[] parts =
        [
            (null, "users"), ("Impersonate-Group", "groups"), ("Impersonate-Uid", "uids"),
            ("Impersonate-Extra-A.test%2fScope", "userextras/a.test/scope"),
        ];
        foreach (var (header, resource) in parts)
        {
            if (header is not null) joe.DefaultRequestHeaders.Add(header, "x");
            var (_, denial) = await joe.ResponseAsync("POST", WhoAmI, "");
            Assert.Contains($"User \"joe\" cannot impersonate resource \"{resource}\"", denial.Text("message"));
            await server.GrantAsync("joe", null,
                $"apiGroups: ['*'], resources: [{resource}], resourceNames: [ann, x], verbs: [impersonate]");
        }

        Assert.Equal(
            """{"username":"ann","uid":"x","groups":["x","system:authenticated"],"extra":{"a.test/scope":["x"]}}""",
            (await joe.ResponseAsync("POST", WhoAmI, "")).Response.At("status", "userInfo")!.ToJsonString());
        Assert.Equal(403, await joe.CodeAsync("POST", "/controlplane/v1/dashboard-links"));
    }

    [Fact]
    public void An_impersonated_group_opens_server_routes_only_for_an_administrator()
    {
        const string Join = INodeAuthority.JoinPath;
        foreach (var (group, path) in (ReadOnlySpan<(string, string)>)
            [(Caller.Nodes, Join), (Caller.Joining, Join), (Caller.Nodes, AgentStream.Path)])
        {
            var wanted = Impersonation.Extract(new HeaderDictionary
            {
                ["Impersonate-User"] = "x",
                ["Impersonate-Group"] = group,
            })!;
            var route = ServerRoutes.Find(new("post", "", "", null, null, null, path))!;
            Assert.True(route.Admits(wanted.ApplyTo(Caller.Server)));
            Assert.False(route.Admits(wanted.ApplyTo(new("ops", [Caller.Authenticated]))));
        }
    }

    [Fact]
    public async Task Impersonating_system_masters_gives_its_role_but_no_server_administration()
    {
        var binding = await server.GrantAsync(
            "joe", null, "apiGroups: [''], resources: [users, groups], verbs: [impersonate]");
        using HttpClient joe = server.As("x", ServerFixture.NobodyToken), admin = server.As("x");
        joe.DefaultRequestHeaders.Add("Impersonate-Group", Caller.Masters);
        admin.DefaultRequestHeaders.Add("Impersonate-Group", Caller.Masters);
        const string Features = "/api/v1/namespaces/kube-system/configmaps/controlplane-features?dryRun=All";
        try
        {
            Assert.Equal(200, await joe.CodeAsync("GET", "/api/v1/secrets"));
            var (_, denial) = await joe.ResponseAsync("GET", "/controlplane/v1/snapshot");
            Assert.Contains("--as does not open it", denial.Text("message"));
            Assert.Equal(403, await joe.CodeAsync("PATCH", Features, "data: {a: b}"));
            Assert.Equal(200, await admin.CodeAsync("PATCH", Features, "data: {a: b}"));
        }
        finally
        {
            await server.Admin.CodeAsync("DELETE", binding);
        }
    }

    [Fact]
    public async Task A_name_with_the_characters_of_a_field_selector_selects_its_object()
    {
        const string Name = @"a=b,c\d";
        var roles = RbacSetup.PathOf("Role", "default");
        Assert.Equal(201, await server.Admin.CodeAsync("POST", roles, $"metadata: {{name: '{Name}'}}"));
        var (_, list) = await server.Admin.ResponseAsync(
            "GET", $"{roles}?fieldSelector={Uri.EscapeDataString(FieldSelector.ForName(Name))}");
        Assert.Equal(Name, Assert.Single(list.Items("items")).Text("metadata", "name"));
    }

    [Fact]
    public async Task An_impersonated_service_account_has_its_groups()
    {
        using var account = server.As("system:serviceaccount:shop:web");
        Assert.Equal(
            ["system:serviceaccounts", "system:serviceaccounts:shop", "system:authenticated"],
            (await account.ResponseAsync("POST", WhoAmI, "")).Response.Texts("status", "userInfo", "groups"));
    }

    [Theory]
    [InlineData("impersonate-group")]
    [InlineData("Impersonate-Extra-scope")]
    [InlineData("Impersonate-Usr")]
    public async Task Impersonation_without_a_user_is_rejected_instead_of_ignored(string header)
    {
        using var admin = server.Client(ServerFixture.AdminToken);
        admin.DefaultRequestHeaders.Add(header, "nobody");
        Assert.Equal(400, await admin.CodeAsync("GET", "/api/v1/secrets"));
    }

    [Fact]
    public async Task Reviews_name_the_binding_and_stay_in_their_namespace()
    {
        var space = await server.NewNamespaceAsync();
        var binding = (await server.BindAsync(space, space, "ClusterRole", "admin")).Split('/')[^1];
        using var user = server.As(space);
        var local = $"{Reviews}/namespaces/{space}/localsubjectaccessreviews";
        var (_, review) = await user.ResponseAsync("POST", local, Question(space));
        Assert.Equal(
            $"RBAC: allowed by RoleBinding \"{binding}/{space}\" of ClusterRole \"admin\" to User \"{space}\"",
            review.Text("status", "reason"));
        Assert.Equal(422, await user.CodeAsync("POST", local, Question("default")));
        Assert.Equal(403, await user.CodeAsync("POST", $"{Reviews}/subjectaccessreviews", Question(space)));
        (_, review) = await server.Admin.ResponseAsync("POST", $"{Reviews}/subjectaccessreviews", Question("default"));
        Assert.False(review.Flag("status", "allowed"));

        (_, review) = await user.ResponseAsync(
            "POST", $"{Reviews}/selfsubjectrulesreviews", $"spec: {{namespace: {space}}}");
        Assert.Contains(review.Items("status", "resourceRules"), rule => rule.Texts("resources").Contains("secrets"));

        string Question(string @namespace) =>
            $"spec: {{user: {space}, resourceAttributes: {{verb: list, resource: pods, namespace: {@namespace}}}}}";
    }

    [Fact]
    public async Task Open_streams_end_when_their_permission_is_withdrawn()
    {
        var space = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(space, "first");
        var binding = await server.BindAsync(space, space, "ClusterRole", "view");
        using var user = server.As(space);
        using var watch = new StreamReader(await user.GetStreamAsync($"/api/v1/namespaces/{space}/configmaps?watch=1"));
        Assert.Contains("first", await watch.ReadLineAsync());
        using var events = new StreamReader(await user.GetStreamAsync($"/hubs/events?kind=Pod&namespace={space}"));
        await using var hub = server.HubAs(space);
        await hub.StartAsync();
        await using var stream = hub
            .StreamAsync<LiveEvent>("Watch", new LiveRequest { Kind = "Pod", Namespace = space })
            .GetAsyncEnumerator();
        Assert.True(await stream.MoveNextAsync());

        await server.SendAsync("DELETE", binding);
        await Assert.ThrowsAnyAsync<IOException>(() => watch.ReadToEndAsync().OrTimeoutAsync());
        Assert.Contains("BOOKMARK", await events.ReadToEndAsync().OrTimeoutAsync());
        var error = await Assert.ThrowsAsync<HubException>(() => stream.MoveNextAsync().AsTask().OrTimeoutAsync());
        Assert.Contains("cannot list resource \"pods\"", error.Message);
    }
}
