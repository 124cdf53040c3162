using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Apps;

public sealed class AppVersionTests
{
    [Theory]
    [InlineData("serve -p $PORT 2>&1", "exec serve -p $PORT 2>&1")]
    [InlineData("cd www && serve", "cd www && serve")]
    [InlineData("A=1 serve", "A=1 serve")]
    [InlineData("exec serve $(PORT) $$", "exec serve $$(PORT) $$$")]
    public void Only_the_shell_interprets_a_command(string given, string expected) =>
        Assert.Equal(expected, ContainerOf(App(given).DeploymentOf("web", null)).Texts("command")[^1]);

    [Theory]
    [InlineData("sh app")]
    [InlineData("cd . && A=1 sh app")]
    [InlineData("sh launcher")]
    [InlineData("cd . && sh launcher")]
    [InlineData("sh app & wait")]
    public async Task SIGTERM_reaches_the_app_and_the_container_waits_for_it(string line)
    {
        using var scratch = new Scratch();
        var timeout = TimeSpan.FromSeconds(30);
        File.WriteAllText(scratch["launcher"], "sh app\necho unreachable");
        File.WriteAllText(scratch["app"],
            "trap 'sleep 0.3; : >drained; exit' TERM; echo ready; exec >&- 2>&-; while :; do sleep 0.1; done");
        var command = ContainerOf(App(line).DeploymentOf("web", null)).Texts("command");
        await using var container = BinaryProcess.Start(
            "setsid", scratch.DirectoryPath, null, command.Select(word => word.Replace("$$", "$")));
        await container.WaitForLineAsync("ready");
        container.Terminate();
        await container.WaitForExitAsync();
        Assert.True(File.Exists(scratch["drained"]), container.Output);
    }

    [Fact]
    public void A_new_version_keeps_the_changes_of_users()
    {
        var deployment = App("a").DeploymentOf("web", null);
        deployment["spec"]!["replicas"] = 5;
        ContainerOf(deployment)["env"]!.AsArray().Add(new JsonObject { ["name"] = "OWN" });
        var updated = (App("b") with { Image = "new", Port = 0 }).DeploymentOf("web", deployment);
        Assert.Equal(5, updated.Number("spec", "replicas"));
        Assert.Equal("new", ContainerOf(updated).Text("image"));
        Assert.Equal("OWN", Assert.Single(ContainerOf(updated).Items("env")).Text("name"));

        var ingress = App("b").IngressOf((App("a") with { Host = "shop.example" }).IngressOf(null));
        Assert.Equal("shop.example", Assert.Single(ingress.Items("spec", "rules")).Text("host"));
    }

    [Theory]
    [InlineData("a.test", "b.test,a.test", "https")]
    [InlineData("a.test", "b.test", "http")]
    [InlineData("xn--.1.2.999", "", "http")]
    [InlineData("a-label-that-is-longer-than-dns-allows-but-that-an-ingress-accepts-anyway.test", "", "http")]
    public void The_URL_is_HTTPS_once_its_host_has_a_certificate(string host, string certified, string scheme)
    {
        var ingress = (App("a") with { Host = host }).IngressOf(null);
        ingress.Metadata().ObjectOrNew("annotations")[HostAnnotations.Certified] = certified;
        ingress["status"] = JsonNode.Parse("""{"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}""");
        Assert.Equal($"{scheme}://{host}/", AppAddress.UrlOf(ingress)?.Url.AbsoluteUri);
    }

    private static AppVersion App(string command) =>
        new("shop", "default", "old", new Dictionary<string, string> { ["web"] = command }, 8080);

    private static JsonObject ContainerOf(JsonObject deployment) =>
        deployment.Items("spec", "template", "spec", "containers").Single();
}
