using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;
using Google.Protobuf;
using Grpc.Core;

namespace ControlPlane.Etcd.Client;

/// <summary>
/// An etcd lease that represents this server's liveness, with a local deadline until which it is certainly valid.
/// </summary>
/// <remarks>
/// The deadline is 80% of the TTL, counted from before each renewal was sent. etcd counts from its arrival, so this
/// server gives up the session well before etcd lets another server lead, even with 10% clock drift.
/// </remarks>
internal sealed class Session
{
    private readonly EtcdEndpoints _endpoints;
    private readonly TimeProvider _time;
    private long _sentAt;
    private TimeSpan _timeToLive;

    private Session(EtcdEndpoints endpoints, TimeProvider time, LeaseId lease, long sentAt, TimeSpan timeToLive)
    {
        _endpoints = endpoints;
        _time = time;
        Lease = lease;
        _sentAt = sentAt;
        _timeToLive = timeToLive;
    }

    public LeaseId Lease { get; }

    /// <summary>
    /// The time for which the session is certainly valid. Zero or negative if it must be considered lost.
    /// </summary>
    public TimeSpan RemainingValidity => _timeToLive * 0.8 - _time.GetElapsedTime(Interlocked.Read(ref _sentAt));

    public TimeSpan SinceRenewal => _time.GetElapsedTime(Interlocked.Read(ref _sentAt));

    /// <exception cref="RpcException">etcd did not grant the lease.</exception>
    public static async Task<Session> OpenAsync(
        EtcdEndpoints endpoints, TimeProvider time, TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        var connection = endpoints.Current;
        var sentAt = time.GetTimestamp();
        try
        {
            var request = new LeaseGrantRequest { TTL = (long)Math.Ceiling(timeToLive.TotalSeconds) };
            var granted = await connection.Leases.LeaseGrantAsync(
                request, deadline: EtcdDeadlines.Deadline(timeToLive), cancellationToken: cancellationToken);
            return new Session(endpoints, time, new LeaseId(granted.ID), sentAt, TimeSpan.FromSeconds(granted.TTL));
        }
        catch (RpcException)
        {
            endpoints.FailOver(connection);
            throw;
        }
    }

    /// <summary>Makes one renewal attempt, limited to a third of the TTL or the remaining validity.</summary>
    /// <returns>False if the lease no longer exists.</returns>
    /// <exception cref="RpcException">etcd did not respond. There may be time to retry.</exception>
    public async Task<bool> TryRenewAsync(CancellationToken cancellationToken)
    {
        var connection = _endpoints.Current;
        var sentAt = _time.GetTimestamp();
        try
        {
            using var call = connection.Leases.LeaseKeepAlive(
                EtcdConnection.RequireLeader(), CallDeadline(), cancellationToken);
            await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = Lease.Value }, cancellationToken);
            if (!await call.ResponseStream.MoveNext(cancellationToken))
            {
                throw new RpcException(new Status(StatusCode.Unavailable, "etcd closed the keep-alive stream"));
            }

            var response = call.ResponseStream.Current;
            if (response.TTL <= 0) return false;
            _timeToLive = TimeSpan.FromSeconds(response.TTL);
            Interlocked.Exchange(ref _sentAt, sentAt);
            return true;
        }
        catch (RpcException)
        {
            _endpoints.FailOver(connection);
            throw;
        }
    }

    /// <summary>Creates a key attached to the session, unless it exists.</summary>
    /// <returns>True if this call created it.</returns>
    /// <exception cref="RpcException">etcd did not respond. The key may have been created.</exception>
    public async Task<bool> TryClaimAsync(ByteString key, string text, CancellationToken cancellationToken)
    {
        var connection = _endpoints.Current;
        var request = new TxnRequest
        {
            Compare =
            {
                new Compare
                {
                    Key = key,
                    Target = Compare.Types.CompareTarget.Create,
                    Result = Compare.Types.CompareResult.Equal,
                    CreateRevision = 0,
                },
            },
            Success =
            {
                new RequestOp
                {
                    RequestPut = new PutRequest
                    {
                        Key = key,
                        Value = ByteString.CopyFromUtf8(text),
                        Lease = Lease.Value,
                    },
                },
            },
            Failure = { new RequestOp { RequestRange = new RangeRequest { Key = key, CountOnly = true } } },
        };
        try
        {
            return (
                await connection.Keys.TxnAsync(
                    request, deadline: CallDeadline(), cancellationToken: cancellationToken)).Succeeded;
        }
        catch (RpcException failed)
        {
            if (CallFailure.ShouldFailOver(failed)) _endpoints.FailOver(connection);
            throw;
        }
    }

    /// <summary>Revokes the lease and its keys, so that other servers need not wait for it to expire.</summary>
    public async Task CloseAsync()
    {
        try
        {
            await _endpoints.Current.Leases.LeaseRevokeAsync(
                new LeaseRevokeRequest { ID = Lease.Value }, deadline: EtcdDeadlines.Deadline(TimeSpan.FromSeconds(1)));
        }
        catch (RpcException)
        {
            // The lease will expire on its own.
            return;
        }
    }

    private DateTime CallDeadline()
    {
        var third = _timeToLive / 3;
        var certain = RemainingValidity;
        return EtcdDeadlines.Deadline(certain > TimeSpan.Zero && certain < third ? certain : third);
    }
}
