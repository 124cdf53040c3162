using ControlPlane.Api.Kinds;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer.Authorization;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class TeamExampleTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task A_team_member_edits_staging_views_production_and_cannot_escape()
    {
        foreach (var item in YamlDocuments.Read(Repository.Read("manifests/scenarios/team/shop.yaml"), "shop.yaml"))
        {
            var resource = KindTable.Served.Get(
                GroupVersionKind.From(item.Root.Text("apiVersion"), item.Root.Text("kind")));
            var path = $"{resource.Path(item.Root.TextOrNull("metadata", "namespace"))}?fieldValidation=Strict";
            Assert.Equal(201, (await server.SendAsync("POST", path, item.Root.ToJsonString())).Code);
        }

        using var alice = server.As("alice");
        alice.DefaultRequestHeaders.Add("Impersonate-Group", "shop");
        Assert.Equal("", await CreatePodAsync("staging", ""));
        Assert.Equal(
            200, (await ServerFixture.SendAsync(alice, "GET", "/api/v1/namespaces/shop-production/pods")).Code);
        Assert.Contains("cannot create resource \"pods\"", await CreatePodAsync("production", ""));
        Assert.Contains("violates PodSecurity", await CreatePodAsync("staging", "hostPID: true, "));
        Assert.Contains("has a limit of cpu",
            await CreatePodAsync("development", "nodeName: n1, resources: {requests: {cpu: 9}}, "));

        async Task<string> CreatePodAsync(string environment, string spec) => (await ServerFixture.SendAsync(
            alice, "POST", $"/api/v1/namespaces/shop-{environment}/pods", RbacSetup.Json(
                $"metadata: {{generateName: p}}, spec: {{{spec}containers: [{{name: c, image: i}}]}}"))).Item2
            .Text("message");
    }
}
