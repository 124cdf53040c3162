using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Served;

/// <summary>A server binary that implements the etcd API, and its command line.</summary>
/// <param name="Name">The name in the table.</param>
/// <param name="Prepare">Prepares the data directories, once per cluster.</param>
/// <param name="Program">The path of the binary.</param>
/// <param name="Arguments">Returns the arguments for one member.</param>
internal sealed record ServedStore(string Name,
    Func<ServedLayout, Task> Prepare, string Program, Func<ServedLayout, int, IReadOnlyList<string>> Arguments)
{
    /// <summary>The ControlPlane server, started as an operator would.</summary>
    public static ServedStore ControlPlane { get; } =
        new("controlplane", PrepareControlPlaneAsync, BinaryProcess.BinaryPath, (layout, member) =>
    [
        "server", "--name", $"s{member}", "--data", layout.DirectoryOf(member),
        "--listen", $"127.0.0.1:{layout.OtherPorts[member]}", "--etcd-listen",
            $"127.0.0.1:{layout.ClientPorts[member]}", "--peer-listen", $"127.0.0.1:{layout.PeerPorts[member]}",
        "--initial-cluster", string.Join(',', layout.PeerPorts.Select((port, other) => $"s{other}=127.0.0.1:{port}")),
            "--initial-cluster-state", "new", "--etcd-tls", "false",
    ]);

    /// <summary>
    /// The etcd on the PATH, with ControlPlane's heartbeat interval and election timeout. Null if it is not installed.
    /// </summary>
    public static ServedStore? Etcd { get; } = FindProgram("etcd") is { } program
        ? new("etcd", static _ => Task.CompletedTask, program, (layout, member) =>
    [
        "--name", $"s{member}", "--data-dir", layout.DirectoryOf(member), "--log-level", "error",
        "--listen-client-urls", layout.ClientUrl(member), "--advertise-client-urls", layout.ClientUrl(member),
        "--listen-peer-urls", $"http://127.0.0.1:{layout.PeerPorts[member]}",
            "--initial-advertise-peer-urls", $"http://127.0.0.1:{layout.PeerPorts[member]}",
        "--initial-cluster",
            string.Join(',', layout.PeerPorts.Select((port, other) => $"s{other}=http://127.0.0.1:{port}")),
        "--heartbeat-interval", "50", "--election-timeout", "500",
    ]) : null;

    /// <summary>Returns the last word of the first line of <c>--version</c>.</summary>
    public async Task<Version> ReadVersionAsync()
    {
        var printed = await BinaryProcess.RunAsync(Program, Path.GetTempPath(), null, ["--version"]);
        return Version.Parse(printed.Output.Split('\n')[0].Split(' ')[^1]);
    }

    private static string? FindProgram(string name) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)
        .Select(directory => Path.Combine(directory, name)).FirstOrDefault(File.Exists);

    private static async Task PrepareControlPlaneAsync(ServedLayout layout)
    {
        var made = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath,
            layout.Scratch.DirectoryPath, null, ["init", "--data", layout.Scratch["seed"], "--hosts", "127.0.0.1"]);
        if (made.ExitCode != 0) throw new InvalidOperationException($"init failed: {made}");
        for (var member = 0; member < layout.MemberCount; member++)
        {
            foreach (var file in Directory.EnumerateFiles(layout.Scratch["seed"], "*", SearchOption.AllDirectories))
            {
                var copy = file.Replace(layout.Scratch["seed"], layout.DirectoryOf(member));
                Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
                File.Copy(file, copy);
            }
        }
    }
}

/// <summary>The data directories and loopback ports of a cluster.</summary>
internal sealed record ServedLayout(Scratch Scratch, int[] ClientPorts, int[] PeerPorts, int[] OtherPorts)
{
    public int MemberCount => ClientPorts.Length;

    public static ServedLayout Create(Scratch scratch, int memberCount)
    {
        var ports = Scratch.FreePorts(3 * memberCount);
        return new(scratch, ports[..memberCount], ports[memberCount..(2 * memberCount)], ports[(2 * memberCount)..]);
    }

    public string DirectoryOf(int member) => Scratch[$"s{member}"];

    public string ClientUrl(int member) => $"http://127.0.0.1:{ClientPorts[member]}";
}
