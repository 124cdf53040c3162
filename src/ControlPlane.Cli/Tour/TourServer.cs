using System.Diagnostics;
using ControlPlane.Cli.Daemons;

namespace ControlPlane.Cli.Tour;

/// <summary>A server in a child process. It exits with this process, even if this one is killed.</summary>
internal sealed class TourServer : IAsyncDisposable
{
    private const string DashboardMark = "Dashboard: ";

    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Process _process;
    private volatile string _lastError = "";

    /// <param name="log">Receives its standard error. Must be thread-safe.</param>
    public TourServer(string name, IEnumerable<string> flags, TextWriter log)
    {
        Name = name;
        _process = Launcher.Start(StartInfoOf(["server", "--name", name, .. flags]));
        _process.ErrorDataReceived += (_, line) =>
        {
            if (line.Data is null) return;
            _lastError = line.Data;
            log.WriteLine($"{name} {line.Data}");
        };

        // The link follows the line "Ready".
        var lastMark = _process.StartInfo.ArgumentList.Contains("--dashboard-listen") ? DashboardMark : "Ready: ";
        _process.OutputDataReceived += (_, line) =>
        {
            if (line.Data?.StartsWith(lastMark, StringComparison.Ordinal) != true) return;
            if (lastMark == DashboardMark) DashboardLink = line.Data[DashboardMark.Length..];
            _ready.TrySetResult();
        };
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public string Name { get; }

    public int ProcessId => _process.Id;

    /// <summary>Null until it is ready, and without a dashboard.</summary>
    public string? DashboardLink { get; private set; }

    /// <exception cref="UserException">It exited first.</exception>
    public async Task WhenReadyAsync(CancellationToken stop)
    {
        await await Task.WhenAny(_ready.Task, _process.WaitForExitAsync(stop));
        if (!_ready.Task.IsCompleted) throw new UserException($"server {Name} exited at its start: {_lastError}");
    }

    /// <summary>Sends SIGKILL, and waits for the exit.</summary>
    public Task KillAsync()
    {
        _process.Kill();
        return _process.WaitForExitAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        _process.Dispose();
    }

    private static ProcessStartInfo StartInfoOf(string[] arguments)
    {
        // `dotnet tool run` starts the assembly without its launcher.
        var binary = Environment.ProcessPath!;
        if (Path.GetFileName(binary) == "dotnet") arguments = [Environment.GetCommandLineArgs()[0], .. arguments];
        var start = new ProcessStartInfo(binary, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };

        // These configure this host's real server, for example its etcd or its backups.
        var settings = start.Environment.Keys.Where(key => key.StartsWith("CONTROLPLANE_", StringComparison.Ordinal));
        foreach (var key in settings.ToList()) start.Environment.Remove(key);
        start.Environment[ServerCommand.ExitWithInputVariable] = "1";
        start.Environment[LoginLine.ForceVariable] = "1";

        // A killed .NET process would leave its diagnostic sockets in the temporary directory.
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        return start;
    }
}
