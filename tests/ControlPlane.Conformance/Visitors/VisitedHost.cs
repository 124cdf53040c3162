using System.Net.Sockets;
using System.Runtime.InteropServices;
using ControlPlane.Harness;
using ControlPlane.Harness.Disks;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Conformance.Visitors;

/// <summary>A host with a server and an agent, and its own namespaces, cgroup and disk. See <c>host.sh</c>.</summary>
internal sealed class VisitedHost : IAsyncDisposable
{
    private const int NetworkNamespace = 0x40000000;

    // EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH.
    private const uint ShutDownFileSystem = 0x8004587D, WithoutFlush = 2;

    // The target of that ioctl. Only the host's disk has this file, so no other file system can be shut down.
    private const string DiskMarker = "disk/host-disk";

    private readonly int _number;
    private readonly string _switch;
    private readonly string _directory;
    private readonly FaultPage _faults;
    private BinaryProcess? _init;
    private string _earlierOutput = "";
    private bool _isDiskShutDown;

    /// <param name="switch">The bridge to plug it into.</param>
    /// <param name="directory">Where it keeps its disk. The parent has <c>faults.so</c>.</param>
    public VisitedHost(int number, string address, string @switch, string directory)
    {
        _number = number;
        _switch = @switch;
        _directory = Directory.CreateDirectory(directory).FullName;
        _faults = new(Path.Combine(directory, "faults"));
        Address = address;
        Limits = new($"{@switch}-{number}");
    }

    /// <summary>The name of both its server and its node.</summary>
    public string Name => $"host-{_number}";

    public string Address { get; }

    public HostLimits Limits { get; }

    /// <summary>Whether it is on and plugged in.</summary>
    public bool IsReachable { get; private set; }

    public string Output => _earlierOutput + _init?.Output;

    private string Cable => $"{_switch}-{_number}";

    /// <param name="seed">The directory that <c>controlplane init</c> has created.</param>
    public Task FormatDiskAsync(string seed) => ShellAsync($"""
        truncate -s 12G disk.img; mkfs.ext4 -qm0 disk.img
        mkdir disk; mount -o loop disk.img disk
        cp -a '{seed}' disk/server
        touch {DiskMarker}; sync -f disk
        """);

    /// <param name="cluster">The value of <c>--initial-cluster</c>.</param>
    public async Task BootAsync(string cluster)
    {
        if (_isDiskShutDown) await RemountDiskAsync();
        var join = string.Concat(Limits.Directories.Select(group => $"echo $$ > {group}/cgroup.procs;"));
        _init = BinaryProcess.Start("unshare", _directory, null,
        [
            "--net", "--pid", "--fork", "--mount-proc", "--kill-child",
            "sh", "-ec", $"{join} exec unshare --cgroup \"$@\"", "sh",
            "sh", "-e", $"{AppContext.BaseDirectory}/Visitors/host.sh",
            BinaryProcess.BinaryPath, Name, Address, cluster, $"{HostLimits.MemoryBytes}", _directory,
        ]);
        await _init.WaitForLineAsync("waits for its cable");
        await ShellAsync(
            $"ip link add {Cable} up type veth peer name eth0 address 0a:00:00:00:01:0{_number} netns {_init.Id}");
        await SetLinkAsync(isUp: true);
        _init.WriteLine("");
    }

    /// <summary>
    /// Drops all unsynced writes. Unplugs the host first, because the kernel would close its connections in good order.
    /// </summary>
    public async Task CutPowerAsync()
    {
        if (_init is null) return;
        IsReachable = false;
        await ShellAsync($"ip link delete {Cable} || true");
        DropUnsyncedWrites();
        _init.KillTree();
        await _init.WaitForExitAsync();
        _earlierOutput += _init.Output;
        await _init.DisposeAsync();
        _init = null;
        await Eventually.UntilAsync(Limits.TryRemoveChildren, () => $"processes of {Name} are still running");
    }

    /// <summary>Stops the agent with its pods and then the server, as systemd does, and powers off.</summary>
    public async Task ShutDownAsync()
    {
        await InsideAsync($"mkdir -p /run/systemd/system; {Stop("agent")}; {Stop("server")}");
        await ShellAsync("sync -f disk");
        await CutPowerAsync();
    }

    public Task SetServerStoppedAsync(bool isStopped) =>
        InsideAsync(isStopped ? Stop("server") : "rm /run/server.stopped");

    public bool HasAddress(string address) =>
        _init is not null && File.ReadAllText($"/proc/{_init.Id}/net/fib_trie").Contains($" {address}\n");

    /// <summary>Cuts the link beyond the first switch, so that the host still has a carrier.</summary>
    public async Task SetLinkAsync(bool isUp)
    {
        if (!isUp) IsReachable = false;
        await ShellAsync($"ip link set {Cable} {(isUp ? $"master {_switch}" : "nomaster")}");
        IsReachable = isUp;
    }

    public Task SetPeerPortAsync(bool isOpen) => InsideAsync(isOpen ? "nft delete table ip cut" : """
        nft add table ip cut
        nft add chain ip cut in '{ type filter hook input priority 0; }'
        nft add rule ip cut in tcp dport 7000 drop
        nft add rule ip cut in tcp sport 7000 drop
        """);

    public Task SetTunnelBlockedAsync(bool isBlocked) => InsideAsync(!isBlocked ? "nft delete table ip blocked" : """
        nft add table ip blocked
        nft add chain ip blocked in '{ type filter hook input priority 0; }'
        nft add rule ip blocked in udp dport 4789 drop
        """);

    /// <summary>Takes all free space. The disk's image is sparse, so this takes none of this machine's.</summary>
    public Task SetDiskFullAsync(bool isFull) => ShellAsync(!isFull ? "rm disk/filler*" : """
        for size in 1G 64M 4M 256K 4K; do
          while fallocate -l $size "$(mktemp disk/filler.XXXXXX)" 2>&-; do :; done
        done
        """);

    public Task SetDiskHungAsync(bool isHung) => ShellAsync($"fsfreeze {(isHung ? "--freeze" : "--unfreeze")} disk");

    public Task SetServerPausedAsync(bool isPaused) =>
        InsideAsync($"kill -{(isPaused ? "STOP" : "CONT")} $(cat /run/server.pid)");

    public Task SetAgentKilledAsync(bool isKilled) =>
        InsideAsync(isKilled ? "touch /run/agent.stopped; kill -KILL $(cat /run/agent.pid)" : "rm /run/agent.stopped");

    /// <summary>Sets the wall clock of its server and agent, relative to the true time.</summary>
    public void SetClock(TimeSpan offset) => _faults.JumpClock(offset);

    /// <inheritdoc cref="FaultPage.LeakDescriptors"/>
    public void LeakDescriptors() => _faults.LeakDescriptors();

    /// <summary>Runs a script in its mount, network and PID namespaces, and returns the output.</summary>
    public Task<string> InsideAsync(string script)
    {
        var spaces = $"/proc/{_init!.Id}/ns";
        return RunAsync("nsenter",
            $"--mount={spaces}/mnt", $"--net={spaces}/net", $"--pid={spaces}/pid_for_children", "sh", "-ec", script);
    }

    /// <summary>Creates a socket in its network namespace.</summary>
    public async Task<Socket> NewSocketAsync()
    {
        using var network = File.OpenHandle($"/proc/{_init!.Id}/ns/net");
        var created = new TaskCompletionSource<Socket>(TaskCreationOptions.RunContinuationsAsynchronously);

        // A namespace belongs to a thread, and a socket stays in the one in which it was created.
        new Thread(() =>
        {
            var hasEntered = SetNamespace(network, NetworkNamespace) == 0;
            if (hasEntered) created.SetResult(new(SocketType.Stream, ProtocolType.Tcp));
            else created.SetException(new IOException($"cannot enter the network namespace of {Name}"));
        }).Start();
        return await created.Task;
    }

    public async ValueTask DisposeAsync()
    {
        // A process that waits for a frozen disk cannot be killed.
        await ShellAsync("fsfreeze --unfreeze disk 2>&- || true");
        await CutPowerAsync();
        Limits.Remove();
        _faults.Dispose();
        await ShellAsync("! mountpoint -q disk || umount disk");
    }

    [DllImport("libc", EntryPoint = "setns")]
    private static extern int SetNamespace(SafeFileHandle file, int type);

    [DllImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static extern int Ioctl(SafeFileHandle file, nuint request, in uint argument);

    private static string Stop(string role) => $"""
        touch /run/{role}.stopped; pid=$(cat /run/{role}.pid); kill $pid
        while kill -0 $pid 2>&-; do sleep 0.1; done
        """;

    private void DropUnsyncedWrites()
    {
        using var marker = File.OpenHandle(Path.Combine(_directory, DiskMarker));
        var result = Ioctl(marker, ShutDownFileSystem, WithoutFlush);
        Assert.True(result == 0, $"cannot shut down the disk of {Name}: {Marshal.GetLastPInvokeErrorMessage()}");
        _isDiskShutDown = true;
    }

    // The other hosts have copies of the mount, which keep its page cache. Removing the mount point detaches them.
    private async Task RemountDiskAsync()
    {
        await ShellAsync("""
            umount --lazy disk; rmdir disk
            while [ -n "$(losetup --associated disk.img)" ]; do sleep 0.1; done
            mkdir disk; mount -o loop disk.img disk
            """);
        _isDiskShutDown = false;
    }

    private Task<string> ShellAsync(string script) => RunAsync("sh", "-ec", script);

    private async Task<string> RunAsync(string program, params string[] arguments)
    {
        var result = await BinaryProcess.RunAsync(program, _directory, null, arguments);
        Assert.True(result.ExitCode == 0, $"{Name}: {arguments[^1]}: {result}");
        return result.Output;
    }
}
