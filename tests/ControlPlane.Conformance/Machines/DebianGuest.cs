using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>
/// Debian in QEMU, with systemd, cgroup v2 and <c>systemd-resolved</c> (<c>debian-guest.sh</c>). It can reach nothing,
/// and this host reaches its ports 22, 80 and 6443 through loopback. Its writes last until it is disposed.
/// </summary>
internal sealed class DebianGuest : IAsyncDisposable
{
    /// <summary>Its address on the link with the default route, which is not its first link.</summary>
    public const string Address = "10.0.2.15";

    private const string BootId = "cat /proc/sys/kernel/random/boot_id";

    private readonly string? _image = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_GUEST");
    private readonly int[] _ports = Scratch.FreePorts(3);
    private BinaryProcess? _qemu;

    public Scratch Scratch { get; } = new();

    public int HttpPort => _ports[1];

    public int ApiPort => _ports[2];

    public string Console => _qemu?.Output ?? "";

    private string[] SshOptions =>
    [
        "-F", "none", "-i", $"{_image}/key", "-o", $"Port={_ports[0]}", "-o", "BatchMode=yes", "-o", "LogLevel=ERROR",
        "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null", "-o", "ConnectTimeout=30",
        "-o", "KexAlgorithms=curve25519-sha256", "-o", "ServerAliveInterval=30",
    ];

    /// <param name="tap">The name of a TAP device to create, behind which the guest is 10.0.0.9.</param>
    public async Task StartAsync(string? tap = null)
    {
        Assert.SkipWhen(_image is null, "the guest's disk is missing; run .ci/long guest");

        // The CPU is emulated, and over ten times slower than this host's.
        TestTimeout.RaiseTo(TimeSpan.FromMinutes(15));
        var forwards = _ports.Zip([22, 80, 6443], (outer, inner) => $"hostfwd=tcp:127.0.0.1:{outer}-{Address}:{inner}");
        string[] thirdLink = tap is null ? []
            : ["-nic", $"tap,model=virtio-net-pci,ifname={tap},script=no,downscript=no"];
        _qemu = BinaryProcess.Start("qemu-system-x86_64", Scratch.DirectoryPath, null,
        [
            "-cpu", "max", "-smp", "2", "-m", "3G", "-nographic", "-snapshot",
            "-kernel", $"{_image}/kernel", "-initrd", $"{_image}/initrd",
            "-append", "root=/dev/vda rw console=ttyS0 net.ifnames=0 mitigations=off",
            "-drive", $"file={_image}/disk,format=raw,if=virtio",
            "-nic", "user,model=virtio-net-pci,restrict=on,net=192.168.50.0/24,host=192.168.50.1,dns=192.168.50.3",
            "-nic", $"user,model=virtio-net-pci,restrict=on,{string.Join(',', forwards)}",
            .. thirdLink,
        ]);
        await UntilBootedAsync(earlierBootId: "");
    }

    /// <summary>Copies a file of this host to a path of the guest.</summary>
    public async Task CopyAsync(string file, string path)
    {
        var result = await RunAsync("scp", [.. SshOptions, file, $"root@127.0.0.1:{path}"]);
        Assert.True(result.ExitCode == 0, $"{file}: {result}");
    }

    /// <summary>Runs a script as root, and returns all its output.</summary>
    public async Task<string> OkAsync(string script)
    {
        var result = await TryAsync(script);
        Assert.True(result.ExitCode == 0, $"{script}: {result}");
        return result.Output;
    }

    public Task<Finished> TryAsync(string script) =>
        RunAsync("ssh", [.. SshOptions, "root@127.0.0.1", $"set -e; exec 2>&1\n{script}"]);

    public async Task RebootAsync()
    {
        var bootId = await OkAsync(BootId);

        // The connection may end before the command does.
        await TryAsync("systemctl reboot");
        await UntilBootedAsync(bootId);
    }

    public async ValueTask DisposeAsync()
    {
        if (_qemu is not null) await _qemu.DisposeAsync();
        Scratch.Dispose();
    }

    private Task<Finished> UntilBootedAsync(string earlierBootId) => Eventually.BecomesAsync(
        () => TryAsync(BootId), result => result.ExitCode == 0 && result.Output != earlierBootId);

    private Task<Finished> RunAsync(string program, string[] arguments) =>
        BinaryProcess.RunAsync(program, Scratch.DirectoryPath, null, arguments);
}
