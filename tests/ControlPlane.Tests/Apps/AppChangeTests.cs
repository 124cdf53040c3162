using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Apps;

public sealed class AppChangeTests
{
    private const string Volume = "volumes: {data: {path: /data}}";

    [Fact]
    public void A_promotion_carries_volumes_and_the_health_path_and_reports_the_rest()
    {
        var source = App($"{{memory: 1Gi, health: /up, {Volume}}}");
        var target = App("{replicas: 3, volumes: {own: {path: /own}}}") with { Namespace = "production" };
        var promoted = target with { Settings = Promotion.Merge(source, target) };
        Assert.Equal(["shop.volume-data", "shop.volume-own"], promoted.Claims);
        Assert.Equal("/up", promoted.Settings.Of("web").HealthPath);
        Assert.Equal(
            [
                "processes.web.memory is not set in production, and 1Gi in staging",
                "processes.web.replicas is 3 in production, and not set in staging",
                "processes.web.volumes.own.path is /own in production, and not set in staging",
            ],
            Promotion.Differences(source, promoted));
    }

    [Fact]
    public void A_volume_selects_Recreate_once_and_its_removal_restores_the_overlap()
    {
        var deployment = App($"{{{Volume}}}").DeploymentOf("web", App("{}").DeploymentOf("web", null));
        Assert.Equal("Recreate", deployment.Text("spec", "strategy", "type"));
        var edited = deployment.DeepClone().AsObject();
        edited["spec"]!["strategy"] = RolloutOrder.Overlapping();
        App($"{{{Volume}}}").DeploymentOf("web", edited);
        Assert.Equal("100%", edited.Text("spec", "strategy", "rollingUpdate", "maxSurge"));
        App("{}").DeploymentOf("web", deployment);
        Assert.Equal("100%", deployment.Text("spec", "strategy", "rollingUpdate", "maxSurge"));
    }

    [Theory]
    [InlineData("{}", null, "shop.test/")]
    [InlineData("{health: /up}", null, "shop.test/up")]
    [InlineData("{health: false}", null, null)]
    [InlineData("{}", "{tcpSocket: {port: http}, periodSeconds: 5}", "shop.test/")]
    [InlineData("{}", "{grpc: {port: 8080}}", null)]
    public void The_check_follows_the_setting_and_yields_to_a_users_probe(string web, string? probe, string? request)
    {
        var deployment = App(web).DeploymentOf("web", null);
        var template = deployment.Object("spec", "template");
        var container = template.Items("spec", "containers").Single();
        if (probe is not null) container["readinessProbe"] = Yaml(probe);
        App(web).DeploymentOf("web", deployment);
        Assert.Equal(request, template.TextOrNull("metadata", "annotations", StartupRequest.Annotation));
        if (probe is not null) Assert.True(JsonNode.DeepEquals(Yaml(probe), container["readinessProbe"]));
        else Assert.Equal(5, container.Number("readinessProbe", "timeoutSeconds"));
    }

    [Theory]
    [InlineData("c.test", "Added host c.test, Removed host a.test")]
    [InlineData("b.test", "")]
    [InlineData("b.test,C.test", "Added host c.test, Removed host a.test")]
    public void Every_change_of_a_host_is_reported(string given, string report)
    {
        var app = App("{}");
        var baseline = new AppBaseline(app.WithHosts(["a.test", "b.test"]).IngressOf(null), true, default, [], []);
        Assert.Equal(report, string.Join(", ", baseline.ChangesTo(app.WithHosts(HostOption.Split([given])), [])));
    }

    [Fact]
    public void A_volume_that_is_no_longer_mounted_is_reported()
    {
        var baseline = new AppBaseline(null, true, default, [], []) { Claims = ["shop.volume-a", "shop.volume-b"] };
        Assert.Equal(["Unmounted claim shop.volume-b"], baseline.ChangesTo(App("{volumes: {a: {path: /a}}}"), []));
    }

    [Theory]
    [InlineData(8080, false, 3000)]
    [InlineData(8080, true, 8080)]
    [InlineData(0, false, 0)]
    public void A_promotion_carries_the_port_of_the_image(int port, bool isChosen, int expected)
    {
        var flags = new Dictionary<string, string>();
        if (isChosen) flags[AppVersion.FlagAnnotationPrefix + "port"] = $"{port}";
        var target = App("{}") with { Port = port, Flags = flags };
        Assert.Equal(expected, Promotion.PortOf(App("{}") with { Port = 3000 }, target));
    }

    [Fact]
    public void Every_change_of_a_variable_is_reported_without_its_value()
    {
        var baseline = new AppBaseline(null, true, default, Yaml("{A: x, B: x, C: x}"), Yaml("{STAGED: x}"));
        Assert.Equal(["Added variable D", "Changed variable B", "Removed variable C", "Removed variable STAGED"],
            baseline.ChangesTo(App("{}"), Yaml("{A: x, B: z, D: x}")));
    }

    [Theory]
    [InlineData("\u00EF\u00BB\u00BF# c\r\nA=1\r\n\r\nexport B = two words # c\r\nC=\r\n", "A=1|B=two words|C=")]
    [InlineData("A=pa$$w#rd=\nB='$x \\n'\nC=\"a\\nb\nc\"", "A=pa$$w#rd=|B=$x \\n|C=a\nb\nc")]
    [InlineData("A=1\nB\n", ".env:2: the line must be NAME=VALUE")]
    [InlineData("A=\"secret\n", ".env:1: the line must be NAME=VALUE")]
    [InlineData("A=   # paste yours here\nB=#fff\nC=x\t# c\nD=\t#\n", "A=|B=#fff|C=x|D=")]
    [InlineData("A=\"1\n2\"\n\nB='x' y\n", ".env:4: the line must be NAME=VALUE")]
    [InlineData("A=caf\u00E9", ".env:1: not UTF-8 text")]
    public void An_env_file_is_read_literally_or_rejected(string bytes, string expected)
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch[".env"], bytes, Encoding.Latin1);
        string Read() => string.Join('|', EnvFile.Read(scratch[".env"]).Select(one => $"{one.Name}={one.Value}"));
        if (expected.StartsWith('A')) Assert.Equal(expected, Read());
        else Assert.Contains(expected, Assert.ThrowsAny<Exception>(Read).Message);
    }

    private static JsonObject Yaml(string text) => YamlDocuments.Read(text, "test")[0].Root.DeepClone().AsObject();

    private static AppVersion App(string web) =>
        new("shop", "staging", "image", new Dictionary<string, string> { ["web"] = "serve" }, 8080)
        {
            Settings = new(Yaml($"processes: {{web: {web}}}")),
            CheckedHost = "shop.test",
        };
}
