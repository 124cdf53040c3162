using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Peers;
using ControlPlane.Agent.Networking.Tunnel;
using ControlPlane.Harness;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Networking;

public sealed class PeerMonitorTests : IPeerTraffic, IOrphanedConnections
{
    private static readonly IPNetwork Dead = IPNetwork.Parse("10.244.1.0/24"), Live = IPNetwork.Parse("10.244.2.0/24");

    private readonly PeerMonitor _monitor;
    private readonly List<IPNetwork> _probed = [], _aborted = [];
    private readonly FakeTimeProvider _time = new();
    private readonly HashSet<IPNetwork> _withOrphans = [];
    private readonly HashSet<IPNetwork> _unanswered = [], _down = [Dead], _withEndpoints = [Dead, Live];
    private ImmutableArray<IPNetwork> _unreachable = [];

    public PeerMonitorTests() => _monitor = new(this, this, _time, NullLogger.Instance);

    [Fact]
    public async Task A_node_is_probed_only_after_an_unanswered_connection_and_avoided_until_it_responds()
    {
        await _monitor.CheckAsync(default);
        Assert.Empty(_probed);

        _unanswered.UnionWith([Dead, Live]);
        await _monitor.CheckAsync(default);
        Assert.Equal([Dead], _unreachable);

        _unanswered.Remove(Dead);
        await _monitor.CheckAsync(default);
        Assert.Equal([Dead], _unreachable);
        Assert.Single(_probed, Live);

        _down.Clear();
        await _monitor.CheckAsync(default);
        Assert.Empty(_unreachable);
    }

    [Fact]
    public async Task A_node_that_the_control_plane_has_removed_from_all_Services_is_forgotten()
    {
        _unanswered.Add(Dead);
        await _monitor.CheckAsync(default);
        _probed.Clear();
        _withEndpoints.Remove(Dead);
        await _monitor.CheckAsync(default);
        Assert.Empty(_probed);
        Assert.Empty(_unreachable);
    }

    [Fact]
    public async Task Orphaned_connections_are_aborted_after_five_seconds_of_unbroken_silence()
    {
        _withEndpoints.Clear();
        _withOrphans.UnionWith([Dead, Live]);
        await CheckAfterAsync(0);
        _down.Clear();
        await CheckAfterAsync(6);
        _down.Add(Dead);
        await CheckAfterAsync(1);
        await CheckAfterAsync(4);
        Assert.Empty(_aborted);

        await CheckAfterAsync(1);
        Assert.Equal([Dead], _aborted);
    }

    [Fact]
    public async Task The_silence_before_an_endpoint_leaves_counts_but_aborts_nothing()
    {
        _unanswered.Add(Dead);
        await CheckAfterAsync(0);
        await CheckAfterAsync(20);
        Assert.Empty(_aborted);

        _withEndpoints.Remove(Dead);
        _withOrphans.Add(Dead);
        await CheckAfterAsync(0);
        Assert.Equal([Dead], _aborted);
    }

    [Fact]
    public async Task A_probe_takes_a_reset_for_a_response_and_silence_for_none()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can listen on the probe's port");
        var peer = new IPNetwork(IPAddress.Parse($"127.{Random.Shared.Next(100, 200)}.9.0"), 24);
        using var scratch = new Scratch();
        var rules = new NftablesRules(scratch.DirectoryPath, TimeProvider.System, NullLogger.Instance);
        var traffic = new TunnelTraffic(new NodeTunnel(IPAddress.Loopback), rules, TimeProvider.System);
        using var host = new TcpListener(peer.BaseAddress, 9);
        host.Start();
        SilentHost.Silence(host.Server);
        Assert.False(await traffic.ProbeAsync(peer, TimeSpan.FromMilliseconds(80), default));
        host.Stop();
        Assert.True(await traffic.ProbeAsync(peer, TestTimeout.Value, default));
    }

    IEnumerable<IPNetwork> IPeerTraffic.FindUnanswered() => _unanswered;

    Task<bool> IPeerTraffic.ProbeAsync(IPNetwork peer, TimeSpan timeout, CancellationToken cancellationToken)
    {
        _probed.Add(peer);
        return Task.FromResult(!_down.Contains(peer));
    }

    bool IPeerTraffic.HasEndpointsOn(IPNetwork peer) => _withEndpoints.Contains(peer);

    void IPeerTraffic.SetUnreachable(ImmutableArray<IPNetwork> peers) => _unreachable = peers;

    IReadOnlySet<IPNetwork> IOrphanedConnections.FindPeers() => _withOrphans;

    void IOrphanedConnections.Abort(IReadOnlyList<IPNetwork> peers) => _aborted.AddRange(peers);

    void IOrphanedConnections.AbortReplaced()
    {
    }

    private Task CheckAfterAsync(int seconds)
    {
        _time.Advance(TimeSpan.FromSeconds(seconds));
        return _monitor.CheckAsync(default);
    }
}
