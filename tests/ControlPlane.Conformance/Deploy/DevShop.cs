using System.Text.RegularExpressions;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>A development cluster with backups and a PostgreSQL image, and the directory of an app.</summary>
internal sealed class DevShop(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly FakeRegistry _hub = new();
    private readonly Dictionary<string, string> _environment = [];
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private IAsyncDisposable? _registry;
    private BinaryProcess? _server;
    private Uri? _url;

    public Scratch Scratch { get; } = new();

    public BinaryProcess Server => _server!;

    /// <summary>The file that commands use. At first it is the administrator's.</summary>
    public string KubeConfig
    {
        get => _environment["KUBECONFIG"];
        set => _environment["KUBECONFIG"] = value;
    }

    public async Task StartAsync(params string[] flags)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "a database needs root");
        _hub.Add("library/busybox", BusyBoxImage.Build());
        Write("Appfile.yaml", $$"""
            from: busybox
            databases:
              postgres: {version: {{DatabaseImages.AddTo(_hub).Postgres}} }
            processes:
              web: {drain: 1s}
            schedules:
              report: {schedule: "0 3 * * *", command: "echo sales are up by $((3 + 4))"}
            """);
        (_registry, var address) = await _hub.ServeAsync();
        var mirror = $"docker.io=http://{address}";
        _environment["CONTROLPLANE_REGISTRIES"] = mirror;
        _server = BinaryProcess.Start(BinaryProcess.BinaryPath, Scratch.DirectoryPath, _environment,
        [
            "dev", "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0", "--runtime", "auto",
            "--registries", mirror, .. flags,
        ]);
        await _server.WaitForLineAsync("Ready: ");
        KubeConfig = Scratch[".controlplane/kubeconfig"];
        _environment["CLI"] = BinaryProcess.BinaryPath;
        Directory.CreateDirectory(Scratch["backups"]);
        await RunAsync("backup setup $PWD/backups --recipient $($CLI backup keygen backup.key)");
    }

    /// <summary>Writes an executable file of the app.</summary>
    public void Write(string file, string content)
    {
        var path = Scratch[$"shop/{file}"];
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, content);
        if (!OperatingSystem.IsWindows()) File.SetUnixFileMode(path, (UnixFileMode)0b111_101_101);
    }

    public async Task DeployAsync() =>
        _url = new(Regex.Match(await RunAsync("deploy shop"), @"Deployed: (\S+)").Groups[1].Value);

    /// <summary>Runs <c>controlplane</c> in a shell, and returns both of its outputs.</summary>
    public async Task<string> RunAsync(string arguments, int exitCode = 0)
    {
        var result = await BinaryProcess.RunAsync(
            "sh", Scratch.DirectoryPath, _environment, ["-ec", $"$CLI {arguments}"]);
        output.WriteLine($"{DateTime.UtcNow:mm:ss} {arguments}: {result}");
        Assert.Equal(exitCode, result.ExitCode);
        return result.Output + result.Error;
    }

    /// <summary>Sends a request through the ingress, and returns its status code.</summary>
    public async Task<int> VisitAsync(string path)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, $"http://127.0.0.1:{_url!.Port}{path}");
        request.Headers.Host = _url.Host;
        using var response = await _http.SendAsync(request);
        return (int)response.StatusCode;
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        if (_server is not null)
        {
            _server.Interrupt();
            await _server.WaitForExitAsync();
            await _server.DisposeAsync();
        }

        if (_registry is not null) await _registry.DisposeAsync();
        _hub.Dispose();
        Scratch.Dispose();
    }
}
