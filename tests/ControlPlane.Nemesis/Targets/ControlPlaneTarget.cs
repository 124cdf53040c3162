using ControlPlane.Harness;

namespace ControlPlane.Nemesis.Targets;

/// <summary>
/// The ControlPlane server with its etcd endpoint enabled. Takes snapshots often, so that faults coincide with them.
/// </summary>
internal class ControlPlaneTarget : ITarget
{
    public const string Seed = "seed";

    public string Name => "controlplane";

    public virtual bool SupportsFaultLibrary => true;

    public bool ChangesMembers => true;

    public bool KeepsHistory => true;

    public bool ForgetsHistoryWithSnapshots => true;

    public string StoreDirectory => "store";

    public async Task PrepareAsync(Layout layout)
    {
        var made = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath,
            layout.Scratch.DirectoryPath, null, ["init", "--data", layout.Scratch[Seed], "--hosts", "127.0.0.1"]);
        if (made.ExitCode != 0) throw new InvalidOperationException($"init failed: {made}");
        for (var member = 0; member < layout.Count; member++) CopyDirectory(
            layout.Scratch[Seed], layout.DirectoryOf(member));
    }

    public virtual (string Program, IReadOnlyList<string> Arguments) CommandLineOf(
        Layout layout, int member, IReadOnlyList<int>? joins) => (BinaryProcess.BinaryPath,
    [
        "server", "--name", Layout.NameOf(member), "--data", layout.DirectoryOf(member),
        "--listen", $"127.0.0.1:{layout.OtherPorts[member]}",
            "--etcd-listen", $"127.0.0.1:{layout.ClientPorts[member]}", "--etcd-tls", "false",
        "--peer-listen", $"127.0.0.1:{layout.PeerPorts[member]}", "--peer-advertise", layout.ProxyAddress(member),
        joins is null ? "--initial-cluster" : "--join",
            layout.PeerList(joins?.Where(other => other != member) ?? Enumerable.Range(0, layout.FirstCount)),
        "--snapshot-entries", "500",
        // Bootstrap only once. A server that loses its disk later must query its peers.
        .. layout.MakesCluster(member, StoreDirectory) ? ["--initial-cluster-state", "new"] : Array.Empty<string>(),
    ]);

    private static void CopyDirectory(string from, string to)
    {
        Directory.CreateDirectory(to);
        foreach (var directory in Directory.EnumerateDirectories(from, "*", SearchOption.AllDirectories))
        {
            Directory.CreateDirectory(directory.Replace(from, to));
        }

        foreach (var file in Directory.EnumerateFiles(from, "*", SearchOption.AllDirectories))
        {
            File.Copy(file, file.Replace(from, to));
        }
    }
}
