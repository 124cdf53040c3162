using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networks;

/// <summary>The rules by which this machine hands on packets of pods and to pods: one table of the kernel's packet
/// filter, replaced as a whole. A kernel without that filter gets <see cref="RelayedPorts"/>.</summary>
/// <param name="data">The agent's folder. Each agent of a machine has a table of its own.</param>
internal sealed class PacketRules(string data, TimeProvider time) : IAsyncDisposable
{
    private const string ByAddress = "addresses", ByPort = "ports", ToThemselves = "themselves";
    private const string Rejecting = "no-endpoints";
    private const string TablePrefix = "controlplane-";

    private static readonly IPNetwork Loopback = new(IPAddress.Parse("127.0.0.0"), 8);

    private readonly string _table = TableOf(data);
    private readonly string _relayNote = Path.Combine(data, "relays-ports");
    private readonly Lock _lock = new();
    private readonly Dictionary<string, ImmutableArray<Forward>> _forwards = [];
    private IPNetwork? _written;
    private ImmutableArray<IPNetwork> _clusterPods = [IPNetwork.Parse(ClusterNetwork.Pods)];

    // What this process has last written to the kernel. Null: nothing yet, so the table may be outdated or gone.
    private List<Forward>? _applied;
    private bool _canReject = true;
    private bool _isClosed;
    private bool _hasFilter;
    private RelayedPorts? _relays;

    /// <summary>Sentences about what is missing because the kernel has refused the rules. Null: it has not.</summary>
    public string? Limit => _relays is null ? null : ("This kernel has no nf_tables. Pods cannot reach addresses "
        + "outside the cluster. The agent passes connections to services on itself, which is slower and pauses while "
        + $"it restarts. {_relays.Trouble}").TrimEnd();

    /// <summary>The table of the agent that has this folder.</summary>
    public static string TableOf(string data) =>
        TablePrefix + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(data)))[..8];

    public static bool IsTableOfAgent(string table) => table.StartsWith(TablePrefix, StringComparison.Ordinal);

    /// <summary>Sets what one pod, or other owner, wants forwarded. The rules change only when that does.</summary>
    /// <param name="range">The pods of this node.</param>
    /// <exception cref="NetlinkException">The kernel refused; the rules are as they were.</exception>
    public void Set(string owner, IPNetwork range, ImmutableArray<Forward> forwards)
    {
        lock (_lock)
        {
            var before = _forwards.GetValueOrDefault(owner, []);
            if (_isClosed || _applied is not null && _written == range && IsSame(before, forwards)) return;
            if (forwards.IsEmpty) _forwards.Remove(owner);
            else _forwards[owner] = forwards;
            _written = null;
            Write(range);
            _written = range;
        }
    }

    /// <summary>Notes what an earlier agent of this folder has set. Its rules stay until the first <see cref="Set"/>:
    /// they serve while the API is away.</summary>
    public void Recall(string owner, IPNetwork range, ImmutableArray<Forward> forwards)
    {
        lock (_lock)
        {
            if (!forwards.IsEmpty) _forwards[owner] = forwards;
            _written ??= range;
            // Relays have ended with the agent that had them, and a table written since then lacks this owner.
            if (File.Exists(_relayNote) || _applied is not null && !forwards.IsEmpty) Write(range);
        }
    }

    /// <summary>Sets the ranges of all pods of the cluster. Traffic to them is not masqueraded.</summary>
    /// <exception cref="NetlinkException">The kernel refused.</exception>
    public void SetClusterPods(ImmutableArray<IPNetwork> ranges)
    {
        lock (_lock)
        {
            _clusterPods = ranges;
            if (!_isClosed && _applied is not null && _written is { } range) Write(range);
        }
    }

    /// <summary>Forgets what an owner wanted.</summary>
    /// <exception cref="NetlinkException">The kernel refused.</exception>
    public void Remove(string owner)
    {
        lock (_lock)
        {
            if (_forwards.Remove(owner) && !_isClosed && _written is { } range) Write(range);
        }
    }

    /// <summary>Removes all rules, and sets none any more.</summary>
    /// <exception cref="NetlinkException">The kernel refused.</exception>
    public void Clear()
    {
        lock (_lock)
        {
            _isClosed = true;
            _relays?.Clear();
            if (_written is null || _relays is not null) return;
            using var socket = NetlinkSocket.ForRules();
            RuleBatch.Replacing(socket, _table).Commit();
        }
    }

    public ValueTask DisposeAsync() => _relays?.DisposeAsync() ?? ValueTask.CompletedTask;

    private void Write(IPNetwork range)
    {
        // Of two with one port the first counts, as with programs.
        List<Forward> forwards = [.. _forwards.Values.SelectMany(own => own)
            .DistinctBy(forward => (forward.Address, forward.Protocol, forward.Port))];
        try
        {
            if (_relays is null) WriteTableWithFallback(range, forwards);
        }
        catch (NetlinkException refusal) when (refusal.IsLasting && !_hasFilter)
        {
            File.WriteAllBytes(_relayNote, []);
            _relays = new(time);
        }

        _hasFilter = _relays is null;
        if (_hasFilter) File.Delete(_relayNote);
        _relays?.Set(forwards);
        var before = _applied ?? [];
        _applied = forwards;
        try
        {
            if (_hasFilter) UdpFlows.DeleteStale(before, forwards);
        }
        catch (NetlinkException refusal) when (refusal.IsLasting)
        {
            // The kernel has no ctnetlink. Stale flows then end when their clients pause.
        }
    }

    private void WriteTableWithFallback(IPNetwork range, List<Forward> forwards)
    {
        try
        {
            WriteTable(range, forwards);
        }
        catch (NetlinkException refusal) when (refusal.IsAbsent && _canReject && forwards.Any(IsRejecting))
        {
            // The kernel has no nft_reject module.
            _canReject = false;
            WriteTable(range, forwards);
        }
    }

    private bool IsRejecting(Forward forward) =>
        _canReject && forward is { Targets.IsEmpty: true, DropsPackets: false };

    private void WriteTable(IPNetwork range, List<Forward> forwards)
    {
        using var socket = NetlinkSocket.ForRules();
        var batch = RuleBatch.Replacing(socket, _table);
        batch.AddTable();
        AddForwards(batch, [.. forwards.Where(forward => !IsRejecting(forward))]);
        AddRejections(batch, [.. forwards.Where(IsRejecting)]);

        // Pods may not reach what listens on this machine's loopback only.
        const int beforeAllOthers = -300;
        batch.AddChain("guard", "filter", PacketHook.Arrival, beforeAllOthers);
        batch.AddRule("guard", rule =>
        {
            rule.RequireDestination(Loopback);
            rule.RequireOtherLinkThanLoopback();
            rule.Drop();
        });

        // A pod that reaches itself by a service must not get its own address as the sender's: it would answer itself.
        const int forSources = 100;
        const int pair = RuleExpressions.AddressType << RuleExpressions.TypeBits | RuleExpressions.AddressType;
        var pairs = AddressesOf(range).Select(address => (byte[])[.. address, .. address]);
        batch.AddSet(ToThemselves, pair, 8, [.. pairs]);
        batch.AddChain("senders", "nat", PacketHook.Departure, forSources);
        batch.AddRule("senders", rule =>
        {
            rule.RequirePair(ToThemselves);
            rule.Masquerade();
        });

        // The answer must come back here, where the destination was changed. That of a pod of this node does anyway,
        // and so the pod sees its client's address.
        batch.AddRule("senders", rule =>
        {
            rule.RequireForwarded();
            foreach (var pods in _clusterPods) rule.RequireSource(pods, isIn: false);
            rule.RequireDestination(range, isIn: false);
            rule.Masquerade();
        });

        // A pod would send the answer to its own loopback.
        batch.AddRule("senders", rule =>
        {
            rule.RequireForwarded();
            rule.RequireSource(Loopback);
            rule.Masquerade();
        });

        // Others know no way to a pod.
        batch.AddRule("senders", rule =>
        {
            rule.RequireSource(range);
            foreach (var pods in _clusterPods) rule.RequireDestination(pods, isIn: false);
            rule.Masquerade();
        });
        batch.Commit();
    }

    private static void AddForwards(RuleBatch batch, IReadOnlyList<Forward> forwards)
    {
        static string ChainOf(Forward forward) => string.Create(CultureInfo.InvariantCulture,
            $"to-{forward.Address?.ToString() ?? "machine"}-{forward.Protocol}-{forward.Port}");
        foreach (var forward in forwards)
        {
            var name = ChainOf(forward);
            batch.AddChain(name);
            if (forward is { IsSticky: true, Targets.Length: > 1 }) AddStickyTargets(batch, name, forward);
            else AddTargets(batch, name, forward.Targets);
        }

        AddMaps(batch, "", forwards, ChainOf);
        const int forDestinations = -100;
        foreach (var (chain, hook) in (ReadOnlySpan<(string, PacketHook)>)
            [("arriving", PacketHook.Arrival), ("own", PacketHook.OwnPacket)])
        {
            batch.AddChain(chain, "nat", hook, forDestinations);
            batch.AddRule(chain, rule => rule.FollowDestination(ByAddress));
            batch.AddRule(chain, rule => rule.FollowPort(ByPort));
        }
    }

    // In filter chains, since kernels before 5.11 cannot reject before routing.
    private static void AddRejections(RuleBatch batch, IReadOnlyList<Forward> forwards)
    {
        if (forwards.Count == 0) return;
        batch.AddChain(Rejecting);
        batch.AddRule(Rejecting, rule => rule.ResetTcp());
        batch.AddRule(Rejecting, rule => rule.Reject());
        AddMaps(batch, $"{Rejecting}-", forwards, _ => Rejecting);
        const int beforeFirewalls = -10;
        foreach (var hook in (ReadOnlySpan<PacketHook>)[PacketHook.Input, PacketHook.Forward, PacketHook.OwnPacket])
        {
            var chain = $"{Rejecting}-{hook.ToString().ToLowerInvariant()}";
            batch.AddChain(chain, "filter", hook, beforeFirewalls);
            batch.AddRule(chain, rule =>
            {
                rule.RequireNewConnection();
                if (hook == PacketHook.Input) rule.FollowPort($"{Rejecting}-{ByPort}");
                else rule.FollowDestination($"{Rejecting}-{ByAddress}");
            });
        }
    }

    /// <summary>Adds the two verdict maps: by address, protocol and port, and by protocol and port alone.</summary>
    private static void AddMaps(
        RuleBatch batch, string prefix, IReadOnlyList<Forward> forwards, Func<Forward, string> chainOf)
    {
        const int port3 = RuleExpressions.ProtocolType << RuleExpressions.TypeBits | RuleExpressions.PortType;
        const int address3 = RuleExpressions.AddressType << 2 * RuleExpressions.TypeBits | port3;
        var elements = forwards.ToLookup(forward => forward.Address is not null, forward => ((byte[])
        [
            .. forward.Address?.GetAddressBytes() ?? [], forward.Protocol, 0, 0, 0,
            (byte)(forward.Port >> 8), (byte)forward.Port, 0, 0,
        ], chainOf(forward)));
        batch.AddMap(prefix + ByAddress, address3, 12, [.. elements[true]]);
        batch.AddMap(prefix + ByPort, port3, 8, [.. elements[false]]);
    }

    /// <summary>Each rule takes its part of what the ones before it left over.</summary>
    private static void AddTargets(RuleBatch batch, string chain, ImmutableArray<IPEndPoint> targets)
    {
        if (targets.IsEmpty) batch.AddRule(chain, rule => rule.Drop());
        for (var i = 0; i < targets.Length; i++)
        {
            var (target, left) = (targets[i], targets.Length - i);
            batch.AddRule(chain, rule =>
            {
                if (left > 1) rule.RequireChance(left);
                rule.SendTo(target);
            });
        }
    }

    private static void AddStickyTargets(RuleBatch batch, string chain, Forward forward)
    {
        foreach (var client in Enumerable.Range(0, byte.MaxValue + 1).Select(number => (byte)number))
        {
            batch.AddRule(chain, rule =>
            {
                rule.RequireSourceEnding(client);
                rule.SendTo(forward.TargetFor(client));
            });
        }
    }

    private static IEnumerable<byte[]> AddressesOf(IPNetwork range)
    {
        // Larger ones do not come from our servers; their pods cannot reach themselves by a service.
        const int countMax = 1 << 12;
        var first = BinaryPrimitives.ReadUInt32BigEndian(range.BaseAddress.GetAddressBytes());
        for (var i = 0; i < Math.Min(countMax, 1L << 32 - range.PrefixLength); i++)
        {
            var bytes = new byte[sizeof(uint)];
            BinaryPrimitives.WriteUInt32BigEndian(bytes, first + (uint)i);
            yield return bytes;
        }
    }

    private static bool IsSame(ImmutableArray<Forward> left, ImmutableArray<Forward> right) =>
        left.Length == right.Length && left.Zip(right).All(pair =>
            pair.First with { Targets = default, Draining = default }
                == pair.Second with { Targets = default, Draining = default }
                && pair.First.Targets.SequenceEqual(pair.Second.Targets)
                && pair.First.Draining.SequenceEqual(pair.Second.Draining));
}
