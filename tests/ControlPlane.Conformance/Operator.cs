using System.Text.Json;
using ControlPlane.Harness;

namespace ControlPlane.Conformance;

/// <summary>Starts the servers of one cluster individually and runs administrative commands against them.</summary>
internal sealed class Operator : IAsyncDisposable
{
    private readonly Scratch _scratch;
    private readonly int[] _ports;
    private readonly Dictionary<string, BinaryProcess> _servers = [];

    private Operator(Scratch scratch, int count)
    {
        _scratch = scratch;
        _ports = Scratch.FreePorts(count * 2);
    }

    public static async Task<Operator> LaunchAsync(Scratch scratch, int count)
    {
        var begun = new Operator(scratch, count);
        var init = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath,
            scratch.DirectoryPath, null, ["init", "--data", scratch["seed"], "--hosts", "127.0.0.1"]);
        Assert.True(init.ExitCode == 0, init.ToString());
        return begun;
    }

    public BinaryProcess Server(string name) => _servers[name];

    public string Data(string name) => _scratch[name];

    public string PeerAddress(string name) => $"127.0.0.1:{_ports[(2 * Number(name)) - 1]}";

    public string List(params string[] names) => string.Join(',', names.Select(name => $"{name}={PeerAddress(name)}"));

    /// <summary>Starts a server on its copy of the seed directory and waits until it is ready.</summary>
    public async Task StartAsync(string name, params string[] flags)
    {
        Start(name, flags);
        await _servers[name].WaitForLineAsync("Ready: ");
    }

    public void Start(string name, params string[] flags)
    {
        if (!Directory.Exists(Path.Combine(Data(name), "pki")))
        {
            CopyDirectory(Path.Combine(_scratch["seed"], "pki"), Path.Combine(Data(name), "pki"));
        }

        _servers[name] = BinaryProcess.Start(_scratch.DirectoryPath,
            ["server", "--name", name,
                "--data", Data(name), "--listen", ApiAddress(name), "--peer-listen", PeerAddress(name), .. flags]);
    }

    public async Task StopAsync(string name)
    {
        await _servers[name].DisposeAsync();
        _servers.Remove(name);
    }

    public async Task<int> ExitAsync(string name) => await _servers[name].WaitForExitAsync();

    /// <summary>Runs a command against a server and expects success.</summary>
    public async Task<string> OkAsync(string server, params string[] command)
    {
        var finished = await RunAsync([.. command, "--kubeconfig", await KubeConfigAsync(server)]);
        Assert.True(finished.ExitCode == 0, $"{string.Join(' ', command)}: {finished}");
        return finished.Output;
    }

    /// <summary>Runs a command against a server, expects exit code 1 and returns the error output.</summary>
    public async Task<string> RejectedAsync(string server, params string[] command)
    {
        var finished = await RunAsync([.. command, "--kubeconfig", await KubeConfigAsync(server)]);
        Assert.True(finished.ExitCode == 1, $"{string.Join(' ', command)}: {finished}");
        return finished.Error;
    }

    /// <summary>Applies a manifest and expects success.</summary>
    public async Task ApplyAsync(string server, string manifest)
    {
        var applied = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, _scratch.DirectoryPath,
                null, ["apply", "-f", "-", "--kubeconfig", await KubeConfigAsync(server)], input: manifest);
        Assert.True(applied.ExitCode == 0, applied.ToString());
    }

    /// <summary>Starts a long-running command, such as <c>watch</c>. The caller disposes it.</summary>
    public async Task<BinaryProcess> LaunchAsync(string server, params string[] command) =>
        BinaryProcess.Start(_scratch.DirectoryPath, [.. command, "--kubeconfig", await KubeConfigAsync(server)]);

    /// <summary>Starts an agent and waits until its node has registered. The caller disposes it.</summary>
    public async Task<BinaryProcess> StartAgentAsync(string server, params string[] flags)
    {
        var agent = await LaunchAsync(server, ["agent", "--data", _scratch["agent"], .. flags]);
        await agent.WaitForLineAsync("Ready: ");
        return agent;
    }

    /// <summary>Runs a command that needs no server.</summary>
    public Task<Finished> RunAsync(params string[] command) =>
        BinaryProcess.RunAsync(BinaryProcess.BinaryPath, _scratch.DirectoryPath, null, command);

    /// <summary>Returns the output of <c>doctor</c>, whatever it finds.</summary>
    public async Task<string> DoctorAsync(string server) =>
        (await RunAsync("doctor", "--kubeconfig", await KubeConfigAsync(server))).Output;

    /// <summary>Returns each member's role by name, as reported by a server.</summary>
    public async Task<Dictionary<string, string>> RolesAsync(string server)
    {
        var document = JsonDocument.Parse(await OkAsync(server, "member", "list", "-o", "json"));
        return document.RootElement.GetProperty("members").EnumerateArray().ToDictionary(
            member => member.GetProperty("name").GetString()!, member => member.GetProperty("role").GetString()!);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _servers.Values) await server.DisposeAsync();
    }

    private static int Number(string name) => int.Parse(name[1..]);

    public string ApiAddress(string name) => $"127.0.0.1:{_ports[(2 * Number(name)) - 2]}";

    private async Task<string> KubeConfigAsync(string server)
    {
        var path = _scratch[$"kubeconfig-{server}"];
        var seed = await File.ReadAllTextAsync(Path.Combine(_scratch["seed"], "kubeconfig"));
        await File.WriteAllTextAsync(path, seed.Replace("https://127.0.0.1:6443", $"https://{ApiAddress(server)}"));
        return path;
    }

    private static void CopyDirectory(string from, string to)
    {
        Directory.CreateDirectory(to);
        foreach (var file in Directory.EnumerateFiles(from)) File.Copy(file, Path.Combine(to, Path.GetFileName(file)));
    }
}
