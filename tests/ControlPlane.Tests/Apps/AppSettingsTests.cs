using System.Text.Json.Nodes;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Building;

namespace ControlPlane.Tests.Apps;

[Trait("System", "Any")]
public sealed class AppSettingsTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("app-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("form: node", "form is unknown")]
    [InlineData("name: My Shop", "name is \"My Shop\"; it must be at most 32 lowercase")]
    [InlineData("processes: {web: {health: true}}", "health is true; it must be a path that starts with /, or false")]
    [InlineData("hosts: a.test", "hosts is \"a.test\"; it must be a list")]
    [InlineData("processes: {wbe: {}}", "processes.wbe is unknown; use one of: web")]
    [InlineData("processes: {web: {replicas: -1}}", "processes.web.replicas is -1")]
    [InlineData("processes: {web: {memory: 1GB}}", "processes.web.memory is \"1GB\"")]
    [InlineData("build: {memory: 512m}", "build.memory is \"512m\"; it must be at least 1M")]
    [InlineData("processes: {web: {volumes: {data: {}}}}", "processes.web.volumes.data.path is null")]
    public void An_invalid_field_is_named(string yaml, string message) =>
        Assert.Contains(message, Assert.Throws<UserException>(() => App(yaml)).Message);

    [Fact]
    public void A_setting_overwrites_a_users_edit_only_when_it_changes()
    {
        var first = App("processes: {web: {replicas: 2, memory: 1Gi, volumes: {data: {path: /data}}}}");
        var deployment = AppVersion.Scale(first.DeploymentOf("web", null), "shop-web", 5);
        Assert.Equal(5, first.DeploymentOf("web", deployment).Number("spec", "replicas"));
        var container = deployment.Items("spec", "template", "spec", "containers").Single();
        Assert.Equal("1Gi", container.Text("resources", "limits", "memory"));

        App("processes: {web: {replicas: 3}}").DeploymentOf("web", deployment);
        Assert.Equal(3, deployment.Number("spec", "replicas"));
        Assert.Equal((0, 0), (container.Count("resources", "limits"), container.Count("volumeMounts")));
    }

    [Fact]
    public void A_build_is_unprivileged_and_gets_only_the_config_that_it_names()
    {
        var app = App("build: {config: [TOKEN]}") with { UserId = 0 };
        var spec = AppBuild.PodOf(app, null, TimeSpan.FromMinutes(1))["spec"];
        Assert.False(spec.Flag("automountServiceAccountToken"));
        Assert.True(spec.Flag("securityContext", "runAsNonRoot"));
        var container = spec.Items("containers").Single();
        Assert.Null(container["envFrom"]);
        var secret = Assert.Single(container.Items("env"), one => one["valueFrom"] is JsonObject);
        Assert.Equal("TOKEN", secret.Text("valueFrom", "secretKeyRef", "key"));
    }

    private AppVersion App(string yaml)
    {
        File.WriteAllText(Path.Combine(_root, Appfile.FileName), yaml);
        return new("shop", "default", "image", new Dictionary<string, string> { ["web"] = "serve" }, 8080)
        {
            Settings = Appfile.Read(_root, ["web"]),
        };
    }
}
