using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Harness;

/// <summary>A folder and ports of one test's own.</summary>
public sealed class Scratch : IDisposable
{
    private const int LowestPort = 20_000;

    // Linux gives out ports from 32,768 on.
    private const int HighestPort = 32_000;

    private static readonly List<FileStream> HeldPorts = [];

    public string DirectoryPath { get; } = Directory.CreateTempSubdirectory("controlplane-").FullName;

    public string this[string name] => Path.Combine(DirectoryPath, name);

    /// <summary>Distinct free ports that no other test of this machine gets while this process runs.</summary>
    /// <remarks>They lie below those that the kernel gives to outgoing connections and to port 0, so that no stranger
    /// takes one between this call and the start of the server that is to listen on it.</remarks>
    public static int[] FreePorts(int count)
    {
        var directory = Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), "controlplane-test-ports")).FullName;
        var ports = new List<int>();
        lock (HeldPorts)
        {
            for (var tries = 0; ports.Count < count; tries++)
            {
                if (tries == 10_000) throw new InvalidOperationException($"no {count} free ports, see {directory}");
                var port = Random.Shared.Next(LowestPort, HighestPort + 1);
                if (TryHold(Path.Combine(directory, $"{port}"), port)) ports.Add(port);
            }
        }

        return [.. ports];
    }

    public void Dispose() => Directory.Delete(DirectoryPath, recursive: true);

    private static bool TryHold(string file, int port)
    {
        FileStream? held = null;
        try
        {
            // The lock on the file ends with the process.
            held = new FileStream(file, FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);
            using var listener = new TcpListener(IPAddress.Loopback, port);
            listener.Start();
            HeldPorts.Add(held);
            return true;
        }
        catch (Exception taken) when (taken is IOException or SocketException or UnauthorizedAccessException)
        {
            held?.Dispose();
            return false;
        }
    }
}
