using System.Security.Cryptography;
using System.Text;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Setup;

/// <summary>The systemd service of this host's server or agent, with the unit that <c>install</c> writes.</summary>
internal sealed class HostService
{
    private readonly string _role;
    private readonly string _unit;
    private readonly HostBinary _binary;
    private readonly StartedUnit? _started;

    private HostService(string role, HostBinary binary, StartedUnit? started, string[] arguments)
    {
        _role = role;
        _binary = binary;
        _started = started;
        _unit = InstallCommand.Unit(role, binary.InstalledPath, SetupState.Root, arguments);
        var environmentPath = InstallCommand.EnvironmentPathOf(role);
        var environment = File.Exists(environmentPath) ? File.ReadAllText(environmentPath) : "";
        var settings = SHA256.HashData(Encoding.UTF8.GetBytes(_unit + environment));
        Wanted = new(binary.Hash, Convert.ToHexStringLower(settings));
    }

    /// <summary>Save it after <see cref="StartAsync"/>, so that an interrupted run still restarts the daemon.</summary>
    public StartedUnit Wanted { get; }

    /// <summary>Whether the daemon has run with another binary or other settings.</summary>
    public bool IsOutdated => _started is not null && _started != Wanted;

    /// <summary>Whether the daemon has run with another binary.</summary>
    public bool IsUpgrade => _started is not null && _started.Binary != Wanted.Binary;

    /// <summary>The command that shows the daemon's log.</summary>
    public string LogCommand => $"journalctl -u controlplane-{_role}";

    public static HostService OfServer(SetupState host, HostBinary binary)
    {
        string[] join = host.Peers is null ? [] : ["--join", host.Peers];
        string[] outside =
            host.ListensPublicly ? ["--public-listen", $"{host.PublicAddress}:{SetupState.ApiPort}"] : [];
        return new("server", binary, host.Server,
        [
            "--name", host.Name, "--data", SetupState.ServerDirectory, "--listen", host.ApiUrl.Authority,
            "--peer-listen", host.PeerAddress, .. join, .. outside,
        ]);
    }

    /// <summary>The agent has no token, because <c>setup</c> obtains its certificate.</summary>
    public static HostService OfAgent(SetupState host, HostBinary binary) => new("agent", binary, host.Agent,
    [
        "--name", host.Name, "--data", SetupState.AgentDirectory, "--node-ip", host.Address,
        "--server", host.IsServer ? $"https://{host.ApiUrl.Authority}" : host.Join!, "--always-route", "true",
        .. host.PublicAddress is { } outside ? (string[])["--node-external-ip", outside] : [],
    ]);

    /// <summary>Stops the <c>server</c> or the <c>agent</c>, if it has a unit. An agent's pods keep running.</summary>
    public static Task StopAsync(string role) => ControlAsync("stop", role);

    /// <summary>Starts it with the unit that it has, if any, unless it runs.</summary>
    public static Task ResumeAsync(string role) => ControlAsync("start", role);

    /// <summary>Installs, enables and starts the service. One that is running and up to date is left alone.</summary>
    public async Task StartAsync(Terminal terminal)
    {
        if (_binary.Install()) terminal.Out.WriteLine($"Installed {_binary.InstalledPath}");
        await _binary.RelabelAsync();
        var path = InstallCommand.UnitPathOf(_role);
        if (!File.Exists(path) || File.ReadAllText(path) != _unit)
        {
            AtomicFile.Write(path, _unit, AtomicFile.WorldReadable, Durability.PowerLoss);
            terminal.Out.WriteLine($"Wrote {path}");
        }

        var name = Path.GetFileName(path);
        await Systemctl.RunAsync("daemon-reload");
        await Systemctl.RunAsync("enable", name);
        if (IsOutdated) terminal.Out.WriteLine($"Restarting the {_role} …");
        await Systemctl.RunAsync(_started == Wanted ? "start" : "restart", name);
    }

    private static async Task ControlAsync(string verb, string role)
    {
        var path = InstallCommand.UnitPathOf(role);
        if (File.Exists(path)) await Systemctl.RunAsync(verb, Path.GetFileName(path));
    }
}
