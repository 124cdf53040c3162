using ControlPlane.Harness;

namespace ControlPlane.Nemesis.Targets;

/// <summary>
/// The directories and ports of a cluster. Members beyond <paramref name="FirstCount"/> are spares that join during the
/// run.
/// </summary>
internal sealed record Layout(Scratch Scratch, int FirstCount, IReadOnlyList<int> ClientPorts,
    IReadOnlyList<int> ProxyPorts, IReadOnlyList<int> PeerPorts, IReadOnlyList<int> OtherPorts,
    IReadOnlyList<int> ApiProxyPorts)
{
    public int Count => ClientPorts.Count;

    public static Layout Create(Scratch scratch, int firstCount, int spareCount)
    {
        var count = firstCount + spareCount;
        var ports = Scratch.FreePorts(5 * count);
        return new(scratch, firstCount, ports[..count], ports[count..(2 * count)],
            ports[(2 * count)..(3 * count)], ports[(3 * count)..(4 * count)], ports[(4 * count)..]);
    }

    public static string NameOf(int member) => $"s{member}";

    public string DirectoryOf(int member) => Scratch[NameOf(member)];

    public string ClientUrl(int member) => $"http://127.0.0.1:{ClientPorts[member]}";

    /// <summary>
    /// Returns true if this start bootstraps the cluster: it is the first member, and no member has data yet.
    /// </summary>
    /// <param name="member">The member that starts.</param>
    /// <param name="store">The data subdirectory, or empty for the member's directory itself.</param>
    public bool MakesCluster(int member, string store) =>
        member == 0 && Enumerable.Range(0, FirstCount)
            .All(first => !Directory.Exists(Path.Combine(DirectoryOf(first), store)));

    /// <summary>The address that the other members dial.</summary>
    public string ProxyAddress(int member) => $"127.0.0.1:{ProxyPorts[member]}";

    /// <summary>Formats a peer list such as <c>s0=127.0.0.1:1,s1=127.0.0.1:2</c>.</summary>
    public string PeerList(IEnumerable<int> members) =>
        string.Join(',', members.Select(member => $"{NameOf(member)}={ProxyAddress(member)}"));
}
