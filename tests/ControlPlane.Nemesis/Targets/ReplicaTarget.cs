namespace ControlPlane.Nemesis.Targets;

/// <summary>The embedded store with its etcd endpoint, without the API server, controllers or TLS.</summary>
internal sealed class ReplicaTarget : ITarget
{
    public string Name => "replica";

    public bool SupportsFaultLibrary => true;

    public bool ChangesMembers => true;

    public bool KeepsHistory => true;

    public bool ForgetsHistoryWithSnapshots => true;

    public string StoreDirectory => "";

    public Task PrepareAsync(Layout layout) => Task.CompletedTask;

    public (string Program, IReadOnlyList<string> Arguments) CommandLineOf(
        Layout layout, int member, IReadOnlyList<int>? joins) => (Environment.ProcessPath!,
    [
        "served-member", "--name", Layout.NameOf(member), "--data", layout.DirectoryOf(member),
        "--etcd-listen", $"127.0.0.1:{layout.ClientPorts[member]}",
        "--peer-listen", $"127.0.0.1:{layout.PeerPorts[member]}", "--peer-advertise", layout.ProxyAddress(member),
        joins is null ? "--initial-cluster" : "--join",
            layout.PeerList(joins?.Where(other => other != member) ?? Enumerable.Range(0, layout.FirstCount)),
        .. layout.MakesCluster(member, StoreDirectory) ? ["--initial-cluster-state", "new"] : Array.Empty<string>(),
    ]);
}
