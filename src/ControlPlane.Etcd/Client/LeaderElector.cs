using System.Security.Cryptography;
using System.Text;
using ControlPlane.Replica;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Etcd.Client;

/// <summary>
/// Leader election among the servers that share an etcd. The server that creates the key <c>leader</c> under its
/// session is the leader while both exist.
/// </summary>
/// <remarks>
/// The term is the key's create revision, so it increases with every leader. The mirror determines the leader. The
/// session's local deadline can only revoke leadership.
/// </remarks>
internal sealed class LeaderElector
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly EtcdEndpoints _endpoints;
    private readonly KeyLayout _layout;
    private readonly Mirror _mirror;
    private readonly EtcdStoreOptions _options;
    private readonly MemberId _self;
    private readonly Published<Leadership> _leadership;
    private volatile Session? _session;
    private Session? _lost;

    public LeaderElector(EtcdEndpoints endpoints, KeyLayout layout, Mirror mirror, EtcdStoreOptions options)
    {
        _endpoints = endpoints;
        _layout = layout;
        _mirror = mirror;
        _options = options;
        _self = options.Name is { } name ? IdOf(name) : default;
        _leadership = new Published<Leadership>(new Leadership(_self, null, Term: 0, IsReady: false));
    }

    /// <summary>
    /// The current leadership. Never reports this server as the leader once its session may have expired, even if the
    /// loop has not noticed yet.
    /// </summary>
    public Leadership Leadership =>
        _leadership.Value is { IsLeader: true } leading && !HasValidSession
            ? leading with { Leader = null, IsReady = false }
            : _leadership.Value;

    /// <summary>The servers with a live session, ordered by name.</summary>
    public IReadOnlyList<MemberStatus> Members
    {
        get
        {
            var serverList = _mirror.ServerList.Value;
            return [.. serverList.Servers.Select(server => new MemberStatus(
                IdOf(server.Key), server.Key, server.Value.Value,
                serverList.Leader is { } leader && leader.Lease == server.Value.Lease
                    ? MemberRole.Leader
                    : MemberRole.Follower,
                MatchIndex: null) { VersionLevel = serverList.LevelOf(server.Key) })];
        }
    }

    private bool HasValidSession => _session is { } session && session.RemainingValidity > TimeSpan.Zero;

    public ValueTask<Leadership> WaitForChangeAsync(Leadership seen, CancellationToken cancellationToken) =>
        _leadership.WaitAsync(leadership => leadership != seen, cancellationToken);

    /// <summary>Campaigns until canceled, and then revokes the session.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        string? error = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                if (_options.Name is { } name) await RunSessionAsync(name, () => error = null, cancellationToken);
                else await WatchAsync(cancellationToken);
            }
            catch (Exception ended) when (ended is OperationCanceledException or RpcException
                && cancellationToken.IsCancellationRequested)
            {
                break;
            }
            catch (RpcException failed)
            {
                if (error != failed.Status.Detail)
                {
                    _options.Logger.LogWarning("no session with etcd: {Problem}", failed.Status.Detail);
                }

                error = failed.Status.Detail;
            }

            _lost = _session ?? _lost;
            _session = null;
            Publish();
            await Task.Delay(RetryDelay, _options.TimeProvider, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var session = _session ?? _lost;
        _session = null;
        Publish();
        if (session is not null) await session.CloseAsync();
    }

    private static MemberId IdOf(string name) =>
        new(BitConverter.ToUInt64(SHA256.HashData(Encoding.UTF8.GetBytes(name))) | 1);

    /// <summary>Runs one session, from its grant until it is lost.</summary>
    private async Task RunSessionAsync(string name, Action onHealthy, CancellationToken cancellationToken)
    {
        var session = await Session.OpenAsync(
            _endpoints, _options.TimeProvider, _options.SessionTimeToLive, cancellationToken);
        _session = session;
        // etcd may still hold the lost session, and resets its full TTL if etcd restarts.
        if (_lost is not null) await _lost.CloseAsync();
        _lost = null;
        var hasWarned = false;
        while (session.RemainingValidity > TimeSpan.Zero)
        {
            var serverList = _mirror.ServerList.Value;
            Publish();
            var changed = _mirror.ServerList.WaitAsync(
                next => !ReferenceEquals(next, serverList), cancellationToken).AsTask();
            try
            {
                if (session.SinceRenewal > _options.SessionTimeToLive / 5
                    && !await session.TryRenewAsync(cancellationToken))
                {
                    return;
                }

                // The level comes first, so that a listed server always has it.
                if (!serverList.Levels.ContainsKey(name))
                {
                    await session.TryClaimAsync(_layout.Level(name), $"{VersionLevel.Current}", cancellationToken);
                }

                if (!serverList.Servers.TryGetValue(name, out var entry))
                {
                    await session.TryClaimAsync(_layout.Server(name), _options.Address, cancellationToken);
                }
                else if (entry.Lease != session.Lease && !hasWarned)
                {
                    hasWarned = true;
                    _options.Logger.LogWarning(
                        "a server named {Name} is already registered in etcd; unless this server just "
                        + "restarted, give each server a unique name",
                        name);
                }

                // Only a registered server may become leader, because operators find the leader in the server list.
                if (serverList.Leader is null && entry?.Lease == session.Lease)
                {
                    await session.TryClaimAsync(_layout.Leader, name, cancellationToken);
                }

                onHealthy();
            }
            catch (RpcException) when (session.RemainingValidity > TimeSpan.Zero
                && !cancellationToken.IsCancellationRequested)
            {
                // Retry while the session is valid. An etcd leader change takes a second or two.
                await Task.Delay(RetryDelay, _options.TimeProvider, cancellationToken);
                continue;
            }

            await WhenAnyAsync(changed, Wait(session), cancellationToken);
        }

        _options.Logger.LogWarning("etcd did not respond in time; this server's session may have expired");
    }

    private async Task WatchAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var serverList = _mirror.ServerList.Value;
            Publish();
            await _mirror.ServerList.WaitAsync(next => !ReferenceEquals(next, serverList), cancellationToken);
        }
    }

    private TimeSpan Wait(Session session)
    {
        var untilRenewal = _options.SessionTimeToLive / 5 - session.SinceRenewal;
        var wait = untilRenewal < session.RemainingValidity ? untilRenewal : session.RemainingValidity;
        return wait > TimeSpan.FromMilliseconds(10) ? wait : TimeSpan.FromMilliseconds(10);
    }

    private async Task WhenAnyAsync(Task changed, TimeSpan limit, CancellationToken cancellationToken)
    {
        using var timer = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await Task.WhenAny(changed, Task.Delay(limit, _options.TimeProvider, timer.Token));
        await timer.CancelAsync();
        cancellationToken.ThrowIfCancellationRequested();
    }

    private void Publish()
    {
        var leader = _mirror.ServerList.Value.Leader;
        var isSelf = leader is not null && leader.Lease == _session?.Lease;
        // A key with this server's name under another session is left over from an earlier run, and confers no
        // leadership.
        var id = leader is null || (!isSelf && IdOf(leader.Value) == _self) || (isSelf && !HasValidSession)
            ? (MemberId?)null
            : IdOf(leader.Value);
        var leadership = new Leadership(
            _self, id, Math.Max(_leadership.Value.Term, leader?.Created.Value ?? 0), IsReady: isSelf
                && HasValidSession);
        if (leadership != _leadership.Value) _leadership.Publish(leadership);
    }
}
