namespace ControlPlane.Nemesis.Network;

/// <summary>
/// The network between members, with one proxy per member and one <see cref="Link"/> per ordered pair.
/// </summary>
internal sealed class MemberNetwork : IAsyncDisposable
{
    private readonly Link[,] _links;
    private readonly MemberProxy[] _proxies;
    private readonly Func<IReadOnlyList<(int Member, int Process)>> _processes;

    /// <param name="ports">Each member's proxy port, which peers dial, and its real port.</param>
    /// <param name="processes">Returns the current process of each member.</param>
    public MemberNetwork(
        IReadOnlyList<(int Proxy, int Member)> ports, Func<IReadOnlyList<(int Member, int Process)>> processes)
    {
        _processes = processes;
        _links = new Link[ports.Count, ports.Count];
        for (var from = 0; from < ports.Count; from++)
        {
            for (var to = 0; to < ports.Count; to++) _links[from, to] = new();
        }

        _proxies = [.. ports.Select((port, member) => new MemberProxy(this, member, port.Proxy, port.Member))];
    }

    public int Count => _proxies.Length;

    public Link From(int source, int target) => _links[source, target];

    /// <summary>Resets the connections between two members and blocks new ones.</summary>
    public void Cut(int one, int other)
    {
        From(one, other).Cut();
        From(other, one).Cut();
        Reset(one, other);
    }

    /// <summary>Resets the connections between two members. They can reconnect.</summary>
    public void Reset(int one, int other)
    {
        _proxies[one].ResetFrom(other);
        _proxies[other].ResetFrom(one);
    }

    public void Heal()
    {
        foreach (var link in _links) link.Heal();
    }

    /// <summary>Returns the member that opened a connection.</summary>
    internal int? MemberAt(int dialledPort, int sourcePort)
    {
        var processes = _processes();
        return SocketOwners.OwnerOf(dialledPort, sourcePort, processes.Select(process => process.Process)) is { } owner
            ? processes.First(process => process.Process == owner).Member
            : null;
    }

    public async ValueTask DisposeAsync()
    {
        Heal();
        foreach (var proxy in _proxies) await proxy.DisposeAsync();
    }
}
