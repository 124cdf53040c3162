using System.Globalization;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Floating;

/// <summary>
/// The keepalived process of one agent, which outlives that agent (ADR 224). Its files are in <c>/run</c>, so a full or
/// hung disk does not affect it. Failures are <see cref="IOException"/>s. Not thread-safe.
/// </summary>
/// <param name="data">The agent's data directory.</param>
internal sealed class Keepalived(string data)
{
    private const string Program = "keepalived";
    private const string Missing = "`keepalived` is missing; install the package keepalived";

    // Link-local, and reserved for experiments (RFC 4727). In VRRP's own group, a router could have the same ID.
    private const string MulticastGroup = "224.0.0.254";

    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(5);

    private readonly string _directory = $"/run/{NftablesRules.TableOf(data.TrimEnd('/'))}-keepalived";

    /// <summary>Whether it was started since the boot, and not stopped.</summary>
    public bool Exists => Directory.Exists(_directory);

    public bool IsRunning => FindProcess("pid") is not null;

    private string ConfigPath => PathOf("keepalived.conf");

    /// <summary>Throws unless this process can run keepalived.</summary>
    public static void RequireSupport()
    {
        if (!Environment.IsPrivilegedProcess || UserNamespace.IsRootless)
        {
            throw new IOException("keepalived needs root; run the agent as root");
        }

        NetworkTool.Run(Program, ["--version"], Missing);
    }

    /// <summary>Starts it, or adopts the one that runs with the same configuration.</summary>
    /// <param name="penalty">See <see cref="SetPenalty"/>. An adopted process keeps its own.</param>
    public void Start(FloatingLink link, int penalty)
    {
        var config = ConfigOf(link);
        var isAdopted = IsRunning && Read(ConfigPath) == config;
        if (!isAdopted)
        {
            RequireSupport();
            Stop();
            AtomicFile.CreateDirectory(_directory);
        }

        File.Delete(PathOf("agent"));
        File.CreateSymbolicLink(PathOf("agent"), $"/proc/{Environment.ProcessId}");
        if (isAdopted) return;
        Write(PathOf("address"), $"{link.Address}");
        Write(ConfigPath, config);
        SetPenalty(penalty);
        NetworkTool.Run(Program, ["--config-test", "--use-file", ConfigPath], Missing);
        NetworkTool.Run(Program,
            ["--vrrp", "--use-file", ConfigPath, "--pid", PathOf("pid"), "--vrrp_pid", PathOf("vrrp.pid")], Missing);
    }

    /// <summary>Lowers the priority by 0 to 170. Only a node with a higher priority takes the address over.</summary>
    public void SetPenalty(int penalty)
    {
        var text = string.Create(CultureInfo.InvariantCulture, $"{-penalty}\n");
        if (Read(PathOf("priority")) != text) Write(PathOf("priority"), text);
    }

    /// <summary>Stops it, which hands the address over, and removes the address if it was killed.</summary>
    public void Stop()
    {
        if (!Exists) return;
        foreach (var file in (string[])["pid", "vrrp.pid"])
        {
            if (FindProcess(file) is not { } pid) continue;
            _ = Native.Kill(pid, Native.SigTerm);
            if (!SpinWait.SpinUntil(() => !IsOwnProcess(pid), StopTimeout)) _ = Native.Kill(pid, Native.SigKill);
        }

        if (ApiAddresses.Ipv4Address(Read(PathOf("address"))) is { } address)
        {
            using var socket = NetlinkSocket.ForRoutes();
            socket.RemoveSingleAddress(address);
        }

        RecursiveDelete.Delete(_directory);
    }

    // A standby takes over after about three missed advertisements. The script lowers the priority of a node whose
    // agent has been gone for longer than a restart takes, because nothing checks its proxy then.
    private string ConfigOf(FloatingLink link) => $$"""
        global_defs {
          vrrp_version 3
          vrrp_mcast_group4 {{MulticastGroup}}
          vrrp_priority -20
          vrrp_higher_prio_send_advert true
          vrrp_garp_master_delay 1
          vrrp_garp_master_refresh 5
          script_user root
          enable_script_security
        }
        track_file health {
          file {{PathOf("priority")}}
        }
        vrrp_script agent {
          script "/usr/bin/test -e {{PathOf("agent")}}"
          interval 5
          fall 4
          weight -20
        }
        vrrp_instance controlplane {
          interface {{link.Name}}
          virtual_router_id {{Math.Max(1, (int)link.Address.GetAddressBytes()[^1])}}
          priority 200
          advert_int 0.5
          virtual_ipaddress {
            {{link.Address}}/32
          }
          track_file {
            health weight 1
          }
          track_script {
            agent
          }
        }

        """;

    private int? FindProcess(string pidFile) =>
        int.TryParse(Read(PathOf(pidFile)), out var pid) && IsOwnProcess(pid) ? pid : null;

    // The PID of a killed process may have been reused.
    private bool IsOwnProcess(int pid) =>
        Read($"/proc/{pid}/cmdline")?.Contains(ConfigPath, StringComparison.Ordinal) == true;

    private string PathOf(string name) => Path.Combine(_directory, name);

    private static void Write(string path, string content) =>
        AtomicFile.Write(path, content, AtomicFile.OwnerOnly, Durability.ProcessCrash);

    private static string? Read(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (IOException)
        {
            return null;
        }
    }
}
