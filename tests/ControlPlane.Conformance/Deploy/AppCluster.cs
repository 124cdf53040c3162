using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>A cluster, and a directory <c>shop</c> that is deployed to it at <c>shop.test</c>.</summary>
internal sealed class AppCluster(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly MachinePool _pool = new() { NodeGracePeriod = "300s" };

    public Scratch Scratch => _pool.Scratch;

    public string Directory => Scratch["shop"];

    /// <summary>Stands in for Docker Hub and for Microsoft's registry. Pods reach it too.</summary>
    public FakeRegistry Registry => _pool.Registry;

    public string RegistryAddress => _pool.RegistryAddress;

    /// <summary>Further variables for the commands.</summary>
    public Dictionary<string, string> Environment { get; } = [];

    /// <param name="kind">The type of the hosts, as defined in <c>machine.sh</c>.</param>
    public async Task StartAsync(int nodeCount = 1, string kind = "usual")
    {
        await _pool.StartAsync([.. Enumerable.Repeat(kind, nodeCount)]);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, Scratch);
        await kubectl.OkAsync("label", "node", "machine-1", "controlplane.dev/ingress=true");
        var mirror = $"http://{RegistryAddress}";
        Environment["CONTROLPLANE_REGISTRIES"] = $"docker.io={mirror},mcr.microsoft.com={mirror}";
        Environment["KUBECONFIG"] = _pool.KubeConfig;
        Environment["CLI"] = BinaryProcess.BinaryPath;
    }

    public Task<string> OnAsync(string machine, string script) => _pool.OnAsync(machine, script);

    public void CutPower(string machine) => _pool.CutPower(machine);

    public ValueTask DisposeAsync() => _pool.DisposeAsync();

    public void Write(string file, string content)
    {
        var path = Path.Combine(Directory, file);
        System.IO.Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, content);
    }

    public Task<string> DeployAsync(params string[] flags) =>
        RunAsync(0, ["deploy", "shop", "--host", "shop.test", TestTimeout.Flag, .. flags]);

    /// <summary>Runs <c>controlplane</c>, and returns both of its outputs.</summary>
    public Task<string> RunAsync(int exitCode, params string[] arguments) =>
        RunAsync(BinaryProcess.BinaryPath, arguments, exitCode);

    /// <summary>Runs a script in the parent of the app's directory.</summary>
    public Task<string> ShellAsync(string script) => RunAsync("sh", ["-ec", script], 0);

    /// <summary>Returns the body of a response with the status 200, or else the status code.</summary>
    public async Task<string> FetchAsync(string path)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false });
        http.DefaultRequestHeaders.Host = "shop.test";
        var stop = TestContext.Current.CancellationToken;
        using var response = await http.GetAsync($"http://{_pool.AddressOf(1)}{path}", stop);
        return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync(stop)
            : $"{(int)response.StatusCode}";
    }

    private async Task<string> RunAsync(string program, string[] arguments, int exitCode)
    {
        var result = await BinaryProcess.RunAsync(program, Scratch.DirectoryPath, Environment, arguments);
        output.WriteLine($"{string.Join(' ', arguments)}: {result}");
        Assert.Equal(exitCode, result.ExitCode);
        return result.Output + result.Error;
    }
}
