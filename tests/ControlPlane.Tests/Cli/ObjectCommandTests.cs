using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer;

namespace ControlPlane.Tests.Cli;

/// <summary>Commands and their completion against an API server without controllers or agents.</summary>
/// <remarks>Completion offers nothing after 5 s, which a first request can exceed beside other tests.</remarks>
[Collection(nameof(AloneInTheProcess))]
public sealed class ObjectCommandTests(ServerFixture server) : IClassFixture<ServerFixture>, IAsyncLifetime
{
    private const string Objects = """
        apiVersion: v1
        kind: List
        items:
        - {apiVersion: v1, kind: Node, metadata: {name: n1}}
        - {apiVersion: v1, kind: Namespace, metadata: {name: team}}
        - {apiVersion: v1, kind: ConfigMap, metadata: {name: server, namespace: team}}
        - {apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: team}}
        - {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: "$(id)", namespace: team}}
        - apiVersion: apps/v1
          kind: Deployment
          metadata: {name: shop-web, labels: {controlplane.dev/app: shop}}
          spec:
            selector: {matchLabels: {a: b}}
            template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}
        """;

    private readonly Scratch _scratch = new();

    public async ValueTask InitializeAsync()
    {
        CommandRunner.WriteKubeconfig(_scratch, $"{server.Address}", ServerFixture.AdminToken);
        Directory.CreateDirectory(_scratch["nested"]);
        File.WriteAllText(_scratch["nested/objects.yaml"], Objects);
        var applied = await RunAsync($"apply -Rf {_scratch.DirectoryPath}");
        Assert.True(applied.ExitCode == 0, $"{applied}");
    }

    public ValueTask DisposeAsync()
    {
        _scratch.Dispose();
        return ValueTask.CompletedTask;
    }

    [Theory]
    [InlineData("de", "delete deploy describe dev")]
    [InlineData("/", "")]
    [InlineData("get pods --wa", "--watch")]
    [InlineData("get pods -o ", "json name wide yaml")]
    [InlineData("get configm", "configmaps")]
    [InlineData("get pods,configm", "pods,configmaps")]
    [InlineData("get -n team cm se", "server settings")]
    [InlineData("-n team delete cm server se", "settings")]
    [InlineData("logs deploy/", "deploy/shop-web")]
    [InlineData("get pods -n te", "team")]
    [InlineData("get pods --namespace=te", "--namespace=team")]
    [InlineData("get pods --context ", "test")]
    [InlineData("app logs -a ", "shop")]
    [InlineData("feature enable load", "load-balancer")]
    [InlineData("get -n team roles ", "")]
    [InlineData("get --context missing configm", "configmaps")]
    [InlineData("apply -f ", "")]
    public async Task Completion_offers_what_fits_the_position(string typed, string expected)
    {
        var line = $"controlplane --kubeconfig {_scratch["kubeconfig"]} {typed}";
        var result = await CommandRunner.RunAsync([$"[suggest:{line.Length}]", $"{line} after the cursor"]);
        Assert.Empty(result.Error);
        Assert.Equal(expected, result.Output.Replace('\n', ' ').Trim());
    }

    [Fact]
    public async Task The_usage_of_a_namespace_is_that_of_its_queue() =>
        Assert.Contains("no usage found for queue \"default\"", (await RunAsync("usage -n team")).Error);

    [Fact]
    public async Task The_value_of_a_switch_deletes_nothing()
    {
        Assert.Equal(ExitCode.UsageError, (await RunAsync("delete cm settings -n team --wait=server")).ExitCode);
        var dryRun = await RunAsync("delete cm settings -n team --dry-run=server");
        Assert.Equal("configmap \"settings\" deleted (server dry run)\n", dryRun.Output);
        Assert.Equal(ExitCode.Success, (await RunAsync("get cm settings server -n team")).ExitCode);
    }

    [Theory]
    [InlineData("logs deploy/shop-web --grep x")]
    [InlineData("app logs -a shop --grep x")]
    public async Task A_search_fails_while_the_only_agent_is_not_connected(string line)
    {
        var result = await RunAsync(line);
        Assert.Equal(ExitCode.Failed, result.ExitCode);
        Assert.Contains("error: no node responded", result.Error);
    }

    private Task<Finished> RunAsync(string line) =>
        CommandRunner.RunAsync([.. line.Split(' '), "--kubeconfig", _scratch["kubeconfig"]]);
}
