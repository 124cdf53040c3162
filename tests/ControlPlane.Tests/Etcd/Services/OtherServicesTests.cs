using ControlPlane.Etcd.Protocol;
using Grpc.Core;
using static ControlPlane.Tests.Etcd.TestEndpoint;

namespace ControlPlane.Tests.Etcd.Services;

/// <summary>Tests the Lease, Cluster, Maintenance and Auth services.</summary>
public sealed class OtherServicesTests : IAsyncLifetime
{
    private TestEndpoint _endpoint = null!;

    public async ValueTask InitializeAsync() => _endpoint = await StartAsync();

    public ValueTask DisposeAsync() => _endpoint.DisposeAsync();

    [Fact]
    public async Task A_lease_lists_its_keys_and_deletes_them_when_revoked()
    {
        var granted = await _endpoint.Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 77, TTL = 1 });
        Assert.Equal((77, 2), (granted.ID, granted.TTL)); // Raised to the minimum TTL.
        await _endpoint.PutAsync("b", "1", lease: 77);
        await _endpoint.PutAsync("a", "2", lease: 77);

        var left = await _endpoint.Leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 77, Keys = true });
        Assert.Equal(
            (2, 2, "a b"), (left.TTL, left.GrantedTTL, string.Join(' ', left.Keys.Select(key => key.ToStringUtf8()))));
        Assert.Equal(
            [77], (await _endpoint.Leases.LeaseLeasesAsync(new LeaseLeasesRequest())).Leases.Select(lease => lease.ID));

        Assert.Equal(3, (await _endpoint.Leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 77 })).Header.Revision);
        Assert.Empty((await _endpoint.Keys.RangeAsync(From("a"))).Kvs);
        Assert.Equal(-1, (await _endpoint.Leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 77 })).TTL);
    }

    [Fact]
    public async Task Lease_errors_match_etcds()
    {
        await _endpoint.Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 10 });
        await RejectedAsync(
            StatusCode.FailedPrecondition, "etcdserver: lease already exists",
            async () => await _endpoint.Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 10 }));
        await RejectedAsync(
            StatusCode.OutOfRange, "etcdserver: too large lease TTL",
            async () => await _endpoint.Leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 9_000_000_001 }));
        await RejectedAsync(
            StatusCode.NotFound, "etcdserver: requested lease not found",
            async () => await _endpoint.Leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 2 }));
    }

    [Fact]
    public async Task Keep_alive_responses_are_ordered_and_an_unknown_lease_has_ttl_zero()
    {
        await _endpoint.Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 5, TTL = 30 });
        using var call = _endpoint.Leases.LeaseKeepAlive();
        foreach (var id in new long[] { 5, 6, 5 })
        {
            await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id });
        }

        await call.RequestStream.CompleteAsync();
        var responses = new List<(long, long)>();
        await foreach (var response in call.ResponseStream.ReadAllAsync()) responses.Add((response.ID, response.TTL));
        Assert.Equal([(5, 30), (6, 0), (5, 30)], responses);
    }

    [Fact]
    public async Task Many_concurrent_renewals_all_get_a_response()
    {
        for (var id = 1; id <= 50; id++)
        {
            await _endpoint.Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 30 + id });
        }

        var responses = await Task.WhenAll(Enumerable.Range(1, 50).Select(async id =>
        {
            using var call = _endpoint.Leases.LeaseKeepAlive();
            await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id });
            Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None));
            return call.ResponseStream.Current.TTL - id;
        }));
        Assert.All(responses, seconds => Assert.Equal(30, seconds));
    }

    [Fact]
    public async Task The_member_reports_its_identity_status_and_hash()
    {
        await _endpoint.PutAsync("a", "1");
        await _endpoint.PutAsync("a", "2");
        var members = await _endpoint.Cluster.MemberListAsync(new MemberListRequest { Linearizable = true });
        Assert.Equal(_endpoint.Url.GetLeftPart(UriPartial.Authority), members.Members.Single().ClientURLs.Single());
        var status = await _endpoint.Maintenance.StatusAsync(new StatusRequest());
        Assert.Equal((members.Members[0].ID, 2), (status.Leader, status.Header.Revision));

        var first = await _endpoint.Maintenance.HashKVAsync(new HashKVRequest { Revision = 1 });
        var newest = await _endpoint.Maintenance.HashKVAsync(new HashKVRequest());
        Assert.Equal((1, 2), (first.HashRevision, newest.HashRevision));
        Assert.NotEqual(first.Hash, newest.Hash);
        Assert.Equal(newest.Hash, (await _endpoint.Maintenance.HashAsync(new HashRequest())).Hash);
        await _endpoint.Maintenance.DefragmentAsync(new DefragmentRequest());
    }

    [Fact]
    public async Task An_alarm_can_be_raised_listed_and_disarmed()
    {
        var raised = new AlarmMember { MemberID = 1, Alarm = AlarmType.Nospace };
        await _endpoint.Maintenance.AlarmAsync(
            new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Activate,
                MemberID = 1,
                Alarm = AlarmType.Nospace,
            });
        Assert.Equal([raised], (await _endpoint.Maintenance.AlarmAsync(new AlarmRequest())).Alarms);
        Assert.Single((await _endpoint.Maintenance.StatusAsync(new StatusRequest())).Errors);
        Assert.Equal(
            [raised],
            (await _endpoint.Maintenance.AlarmAsync(
                    new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate })).Alarms);
        Assert.Empty((await _endpoint.Maintenance.AlarmAsync(new AlarmRequest())).Alarms);
    }

    [Fact]
    public async Task The_auth_service_reports_that_users_are_unsupported()
    {
        Assert.False((await _endpoint.Auth.AuthStatusAsync(new AuthStatusRequest())).Enabled);
        await RejectedAsync(
            StatusCode.FailedPrecondition, "etcdserver: authentication is not enabled",
            async () => await _endpoint.Auth.AuthenticateAsync(new AuthenticateRequest { Name = "root" }));
        Assert.Equal(
            StatusCode.Unimplemented,
            (await Assert.ThrowsAsync<RpcException>(
                    async () => await _endpoint.Auth.AuthEnableAsync(new AuthEnableRequest()))).StatusCode);
        Assert.Equal(
            StatusCode.Unimplemented,
            (await Assert.ThrowsAsync<RpcException>(
                    async () => await _endpoint.Maintenance.DowngradeAsync(new DowngradeRequest()))).StatusCode);
        Assert.Empty((await _endpoint.Auth.UserListAsync(new AuthUserListRequest())).Users);
    }

    [Fact]
    public async Task A_standalone_store_rejects_member_operations()
    {
        var rejected = await Assert.ThrowsAsync<RpcException>(
            async () =>
                await _endpoint.Cluster.MemberAddAsync(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:7" } }));
        Assert.Equal(StatusCode.FailedPrecondition, rejected.StatusCode);
    }
}
