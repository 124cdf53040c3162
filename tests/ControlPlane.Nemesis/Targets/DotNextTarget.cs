namespace ControlPlane.Nemesis.Targets;

/// <summary>DotNext.Net.Cluster behind the etcd KV service, to keep the findings of ADR 1 reproducible.</summary>
internal sealed class DotNextTarget : ITarget
{
    public string Name => "dotnext";

    public bool SupportsFaultLibrary => true;

    public bool ChangesMembers => false;

    public bool KeepsHistory => false;

    public bool ForgetsHistoryWithSnapshots => true;

    public string? StoreDirectory => null;

    public Task PrepareAsync(Layout layout) => Task.CompletedTask;

    public (string Program, IReadOnlyList<string> Arguments) CommandLineOf(
        Layout layout, int member, IReadOnlyList<int>? joins) => (Environment.ProcessPath!,
    [
        "anchor-member", "--data", layout.DirectoryOf(member), "--etcd-listen", $"{layout.ClientPorts[member]}",
        "--peer-listen", $"{layout.PeerPorts[member]}",
            "--peer-advertise", $"{layout.ProxyPorts[member]}", "--members", string.Join(',', layout.ProxyPorts),
    ]);
}
