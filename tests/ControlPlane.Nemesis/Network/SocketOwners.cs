using System.Globalization;

namespace ControlPlane.Nemesis.Network;

/// <summary>
/// Finds the process at the other end of a loopback connection, since peer traffic is encrypted. <c>/proc/net/tcp</c>
/// maps the port to a socket inode, and <c>/proc/PID/fd</c> maps that to its owner.
/// </summary>
internal static class SocketOwners
{
    private const int LocalColumn = 1;
    private const int RemoteColumn = 2;
    private const int InodeColumn = 9;

    /// <param name="dialledPort">The destination port.</param>
    /// <param name="sourcePort">The source port.</param>
    /// <param name="processes">The candidate processes.</param>
    /// <returns>The owner, or null if it has exited or is not in <paramref name="processes"/>.</returns>
    public static int? OwnerOf(int dialledPort, int sourcePort, IEnumerable<int> processes)
    {
        if (InodeOf(dialledPort, sourcePort) is not { } inode) return null;
        var link = $"socket:[{inode}]";
        foreach (var process in processes)
        {
            if (Holds(process, link)) return process;
        }

        return null;
    }

    private static string? InodeOf(int dialledPort, int sourcePort)
    {
        foreach (var table in new[] { "/proc/net/tcp", "/proc/net/tcp6" })
        {
            if (!File.Exists(table)) continue;
            foreach (var line in File.ReadLines(table).Skip(1))
            {
                var columns = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
                if (PortOf(columns[LocalColumn]) == sourcePort && PortOf(columns[RemoteColumn]) == dialledPort)
                {
                    return columns[InodeColumn];
                }
            }
        }

        return null;
    }

    private static int PortOf(string address) =>
        int.Parse(address.AsSpan(address.IndexOf(':') + 1), NumberStyles.HexNumber);

    private static bool Holds(int process, string link)
    {
        try
        {
            return Directory.EnumerateFileSystemEntries($"/proc/{process}/fd")
                .Any(path => new FileInfo(path).LinkTarget == link);
        }
        catch (IOException)
        {
            return false; // The process exited during the scan.
        }
    }
}
