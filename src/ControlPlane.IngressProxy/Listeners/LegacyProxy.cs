using System.Net;
using System.Net.Sockets;

namespace ControlPlane.IngressProxy.Listeners;

/// <summary>Takes a port over from a proxy whose binary has no <see cref="PortHandover"/>.</summary>
internal static class LegacyProxy
{
    // Bounds the time for which the port is closed if its socket cannot be copied.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Returns a socket that listens on the address, or null if no such proxy has the port.</summary>
    /// <param name="reportReady">Makes the DaemonSet delete the other proxy.</param>
    public static async Task<Socket?> TakeOverAsync(
        IPEndPoint address, ProxyPod pod, Action reportReady, TimeProvider time, CancellationToken cancellationToken)
    {
        var isDenied = false;
        foreach (var directory in Directory.GetDirectories("/proc"))
        {
            if (!int.TryParse(Path.GetFileName(directory), out var pid) || pid == Environment.ProcessId) continue;
            try
            {
                if (IsProxyOfNode(directory, pod) && CopyListener(pid, address, ref isDenied) is { } copy) return copy;
            }
            catch (UnauthorizedAccessException)
            {
                // A rootless agent gets a new user namespace when it restarts.
                isDenied = true;
            }
            catch (IOException)
            {
                // The process has exited.
            }
        }

        return isDenied ? await ListenOnceFreeAsync(address, reportReady, time, cancellationToken) : null;
    }

    /// <summary>Reports readiness, and listens once the other proxy has closed the port. Null on failure.</summary>
    public static async Task<Socket?> ListenOnceFreeAsync(
        IPEndPoint address, Action reportReady, TimeProvider time, CancellationToken cancellationToken)
    {
        for (var started = time.GetTimestamp(); time.GetElapsedTime(started) < ExitTimeout;)
        {
            try
            {
                return SharedListener.Listen(address);
            }
            catch (SocketException error)
            {
                if (error.SocketErrorCode != SocketError.AddressAlreadyInUse) break;
            }

            reportReady();
            await Task.Delay(PollInterval, time, cancellationToken);
        }

        return null;
    }

    // A host can run the proxies of several clusters.
    private static bool IsProxyOfNode(string process, ProxyPod pod)
    {
        try
        {
            var words = File.ReadAllText($"{process}/cmdline").Split('\0');
            if (words is not ([_, "ingress-proxy", ""] or [_, _, "ingress-proxy", ""])) return false;
            var user = $"Uid:\t{Descriptors.UserId}\t";
            if (!File.ReadAllText($"{process}/status").Contains(user, StringComparison.Ordinal)) return false;
        }
        catch (UnauthorizedAccessException)
        {
            return false;
        }

        return File.ReadAllText($"{process}/environ").Split('\0').Contains($"NODE_NAME={pod.NodeName}")
            && File.ReadAllText($"{process}/cwd/ca.crt") == ProxyPod.ReadAuthorities();
    }

    // Only listening sockets are copied, since .NET can change the options of a socket that it closes.
    private static Socket? CopyListener(int pid, IPEndPoint address, ref bool isDenied)
    {
        const string Listening = "0A";
        var table = address.AddressFamily == AddressFamily.InterNetworkV6 ? "tcp6" : "tcp";
        var links = (from line in File.ReadLines($"/proc/net/{table}")
                     let columns = line.Split(' ', StringSplitOptions.RemoveEmptyEntries)
                     where columns[3] == Listening
                         && columns[1].EndsWith($":{address.Port:X4}", StringComparison.Ordinal)
                     select $"socket:[{columns[9]}]").ToHashSet();
        foreach (var path in Directory.GetFileSystemEntries($"/proc/{pid}/fd"))
        {
            if (!links.Contains(new FileInfo(path).LinkTarget ?? "")) continue;
            var copy = Descriptors.CopyFrom(pid, int.Parse(Path.GetFileName(path)));
            if (address.Equals(copy?.LocalEndPoint)) return copy;
            isDenied |= copy is null;
            copy?.Dispose();
        }

        return null;
    }
}
