using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Conformance.Differential;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>
/// A server and a node with the teams <c>red</c> and <c>blue</c>. Red has the role <c>edit</c>, a quota, and two ready
/// pods with the label <c>app=web</c>.
/// </summary>
internal sealed class TwoTeams(ITestOutputHelper output) : IAsyncDisposable
{
    public const string RedQuota = "/api/v1/namespaces/red/resourcequotas/team";

    private ApiConnection? _red;

    public MachinePool Pool { get; } = new() { NodeGracePeriod = "300s" };

    public JsonCluster Admin { get; private set; } = null!;

    /// <param name="quota">Red's <c>spec.hard</c>.</param>
    public async Task StartAsync(string quota)
    {
        await Pool.StartAsync("usual");
        Admin = new(Pool.KubeConfig);
        await Admin.PatchAsync("/api/v1/nodes/machine-1", "metadata: {labels: {controlplane.dev/ingress: 'true'}}");
        foreach (var team in (string[])["red", "blue"])
        {
            await Admin.CreateAsync("/api/v1/namespaces",
                $"metadata: {{name: {team}, labels: {{pod-security.kubernetes.io/enforce: baseline}}}}");
        }

        // A node's pods are shared through quotas and queues.
        await Admin.CreateAsync(
            "/api/v1/namespaces/red/resourcequotas", $"{{metadata: {{name: team}}, spec: {{hard: {quota}}}}}");
        await Admin.UntilAsync(RedQuota, found => found.At("status", "used") is not null);
        var added = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, Pool.Scratch.DirectoryPath, null,
            [.. "user add red --role edit -n red --kubeconfig".Split(' '), Pool.KubeConfig]);
        Assert.True(added.ExitCode == 0, $"{added}");
        _red = new(KubeConfig.Load(Pool.Scratch["red.kubeconfig"]).Resolve(null));
        await Task.WhenAll(StartServerAsync("red", "a"), StartServerAsync("red", "b"));
    }

    /// <summary>Creates an object as red.</summary>
    /// <returns>The message with which the server rejects it, or null.</returns>
    public async Task<string?> RejectionOfAsync(GrownObject grown, bool isDryRun)
    {
        var path = ServerPair.ResourceOf(grown.Seed).Path("red", null) + (isDryRun ? "?dryRun=All" : "");
        try
        {
            await _red!.FetchAsync(HttpMethod.Post, path, grown.Encode());
            return null;
        }
        catch (ApiException error) when (error.Status.Code is 400 or 403 or 413 or 422)
        {
            return error.Message;
        }
    }

    public async Task StartServerAsync(string team, string name)
    {
        var pods = $"/api/v1/namespaces/{team}/pods";
        await Admin.CreateAsync(pods, $$"""
            metadata: {name: {{name}}, labels: {app: web} }
            spec: {containers: [{name: main, image: nginx, ports: [{name: http, containerPort: 80}]}]}
            """);
        await Admin.UntilAsync($"{pods}/{name}", pod => pod.Items("status", "conditions")
            .Any(condition => condition.Text("type") == "Ready" && condition.Text("status") == "True"));
    }

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed && _red is not null)
        {
            output.WriteLine(Pool.Output);
            output.WriteLine(Pool.Server.Output);
        }

        Admin?.Dispose();
        _red?.Dispose();
        await Pool.DisposeAsync();
    }
}
