using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Harness;

/// <summary>A temporary directory and free ports for one test.</summary>
public sealed class Scratch : IDisposable
{
    private const int LowestPort = 20_000;

    // Linux's ephemeral port range starts at 32,768.
    private const int HighestPort = 32_000;

    private static readonly List<FileStream> HeldPorts = [];

    public string DirectoryPath { get; } = Directory.CreateTempSubdirectory("controlplane-").FullName;

    public string this[string name] => Path.Combine(DirectoryPath, name);

    /// <summary>Returns distinct free ports that no other test on this host gets while this process runs.</summary>
    /// <remarks>
    /// They are below the ephemeral range, so the kernel cannot assign one to another socket before the server binds
    /// it.
    /// </remarks>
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
            // The file lock is released when the process exits.
            held = new FileStream(file, FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);

            // Only bound. If it listened, a copy in a starting child process could keep the port from its server.
            PortGuard.Bind(new(IPAddress.Loopback, port), SocketType.Stream).Dispose();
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
