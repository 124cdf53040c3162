using System.Diagnostics;
using System.Net;
using System.Net.NetworkInformation;
using System.Runtime.InteropServices;
using ControlPlane.Agent;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Cli.Doctor;

/// <summary>Checks whether this host can run a server and an agent. Leaves nothing behind.</summary>
internal static class HostChecks
{
    public static readonly DoctorCheck[] All =
        [DoctorCheck.Kernel, DoctorCheck.Ports, DoctorCheck.Clock, DoctorCheck.Disks];

    private const int VxlanPort = 4789;

    // etcd's recommendation for the 99th percentile.
    private const double FsyncMillisecondsMax = 10;

    /// <param name="data">The future data directory, which need not exist.</param>
    public static IEnumerable<Finding> Run(string data, IEnumerable<int> ports) =>
        [.. Kernel(), .. Ports(ports), .. Clock(), .. Disk(Path.GetFullPath(data))];

    public static bool IsOwn(string address) =>
        ApiAddresses.Address(address) is { } parsed && HostAddresses.LinkOf(parsed) is not null;

    /// <summary>Checks that a host from <c>setup</c> has the addresses on which its daemons listen.</summary>
    public static IEnumerable<Finding> OfAddresses(SetupState? host)
    {
        if (host is null) yield break;
        if (!IsOwn(host.Address)) yield return Missing(host.Address, "--node-ip");
        if (host is { ListensPublicly: true, PublicAddress: { } outside } && !IsOwn(outside))
        {
            yield return Missing(outside, "--public-address");
        }

        static Finding Missing(string address, string flag)
        {
            var own = HostAddresses.All().ConvertAll(one => one.Address);
            var listed = string.Join(", ", own.DefaultIfEmpty("none"));
            return new(DoctorCheck.Ports, true, $"{address} is not an address of this host, which has {listed}",
                $"run `controlplane setup {flag} {(own is [var only] ? only : "ADDRESS")}`, which keeps the data");
        }
    }

    /// <summary>Warns before the first request, since a host without its address only sees timeouts.</summary>
    public static void WarnOfLostAddress(Cluster cluster, Terminal terminal)
    {
        try
        {
            var host = SetupState.Find();
            if (host is null || !cluster.Connection.Config.Servers.Contains(host.ApiUrl)) return;
            foreach (var lost in OfAddresses(host)) terminal.Error.WriteLine($"warning: {lost.Problem}; {lost.Remedy}");
        }
        catch (Exception unreadable) when (unreadable is UserException or UnauthorizedAccessException)
        {
            terminal.Error.WriteLine($"warning: this host's address is not checked: {unreadable.Message}");
        }
    }

    private static IEnumerable<Finding> Kernel() => Environment.IsPrivilegedProcess
        ? KernelFeatures.FindMissing().Select(one => new Finding(DoctorCheck.Kernel, true, one.Problem, one.Remedy))
        : [new(DoctorCheck.Kernel, false, "not checked without root; an agent needs root to run images",
            "run: sudo controlplane doctor --host")];

    private static IEnumerable<Finding> Ports(IEnumerable<int> ports)
    {
        var network = IPGlobalProperties.GetIPGlobalProperties();
        foreach (var port in ports.Intersect(network.GetActiveTcpListeners().Select(PortOf)))
        {
            yield return new(DoctorCheck.Ports, true, $"TCP port {port} is in use",
                $"find the process with `ss -ltnp sport = :{port}` and stop it, or use another port");
        }

        if (network.GetActiveUdpListeners().Select(PortOf).Contains(VxlanPort)
            && !Directory.Exists("/sys/class/net/controlplane0"))
        {
            yield return new(DoctorCheck.Ports, false, $"UDP port {VxlanPort}, which connects the nodes, is in use",
                "look for another overlay network with `ip -d link show type vxlan`, and remove it");
        }

        static int PortOf(IPEndPoint listener) => listener.Port;
    }

    private static IEnumerable<Finding> Clock()
    {
        const int timeError = 5;
        // A zeroed struct timex only reads the state.
        if (AdjustTime(new byte[256]) != timeError) yield break;
        yield return new(DoctorCheck.Clock, false,
            $"the clock is not synchronized; it shows {TimeProvider.System.GetUtcNow():u}",
            "enable NTP, for example with `timedatectl set-ntp true`");
    }

    private static List<Finding> Disk(string data)
    {
        var existing = data;
        while (!Path.Exists(existing)) existing = Path.GetDirectoryName(existing)!;
        var findings = new List<Finding>();
        try
        {
            var disk = new DriveInfo(existing);
            var shortages = HostRules.OfDisk(existing, disk.AvailableFreeSpace, disk.TotalSize, Inodes.Of(existing));
            findings.AddRange(shortages.Select(symptom => symptom.ToFinding(DoctorCheck.Disks)));
            if (disk.DriveType == DriveType.Network || disk.DriveFormat is "tmpfs" or "ramfs")
            {
                findings.Add(new(DoctorCheck.Disks, false, $"{existing} is on {disk.DriveFormat}",
                    "put the data directory on a local, persistent disk"));
            }

            if (FsyncMilliseconds(existing) is > FsyncMillisecondsMax and var median)
            {
                findings.Add(new(DoctorCheck.Disks, false,
                    $"an fsync in {existing} takes {median:0} ms, and every write to a server waits for one",
                    "put a server's data directory on an SSD"));
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            findings.Add(new(DoctorCheck.Disks, true, $"cannot write to {existing}: {error.Message}",
                "choose a writable directory with --data, or use sudo"));
        }

        return findings;
    }

    private static double FsyncMilliseconds(string directory)
    {
        using var file = new FileStream(Path.Combine(directory, $".controlplane-doctor-{Guid.NewGuid():N}"),
            FileMode.CreateNew, FileAccess.Write, FileShare.None, 0, FileOptions.DeleteOnClose);
        var samples = new double[15];
        for (var index = 0; index < samples.Length; index++)
        {
            var started = Stopwatch.GetTimestamp();
            file.Write(new byte[4096]);
            file.Flush(flushToDisk: true);
            samples[index] = Stopwatch.GetElapsedTime(started).TotalMilliseconds;
        }

        return samples.Order().ElementAt(samples.Length / 2);
    }

    [DllImport("libc", EntryPoint = "adjtimex")]
    private static extern int AdjustTime(byte[] timex);
}
