using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Server.Security;
using ControlPlane.Tests.ApiServer;
using ControlPlane.Tests.ApiServer.Authorization;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Dashboard;

/// <summary>Nothing that a credential opened outlives it.</summary>
public sealed class CredentialExpiryTests
{
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UnixEpoch.AddYears(56));

    [Fact]
    public async Task Links_sessions_and_live_streams_end_when_their_token_expires()
    {
        const string Board = "https://board.test";
        var login = new DashboardLogin(CertificateAuthority.Create(_time.GetUtcNow()).DeriveKey, _time);
        await using var host = await ApiServerHost.StartAsync(ServerFixture.Options() with
        {
            Time = _time,
            AllowedOrigins = [Board],
            DashboardLink = (_, caller) => new($"http://dashboard.test/#{login.IssueLink(caller)}"),
        }, new LocalStore(), CancellationToken.None);
        await host.Ready.OrTimeoutAsync();
        using var client = new HttpClient { BaseAddress = host.Addresses[0], Timeout = TestTimeout.Value };
        client.DefaultRequestHeaders.Authorization = new("Bearer", ServerFixture.AdminToken);
        const string Accounts = "/api/v1/namespaces/default/serviceaccounts";
        await client.CodeAsync("POST", Accounts, "metadata: {name: robot}");
        await client.CodeAsync("POST", RbacSetup.PathOf("RoleBinding", "default"), "metadata: {name: robot}, "
            + "roleRef: {kind: ClusterRole, name: cluster-admin}, "
            + "subjects: [{kind: ServiceAccount, name: robot, namespace: default}]");
        var (_, issued) = await client.ResponseAsync(
            "POST", $"{Accounts}/robot/token", "spec: {expirationSeconds: 600}");
        client.DefaultRequestHeaders.Authorization = new("Bearer", issued.Text("status", "token"));
        client.DefaultRequestHeaders.Add("Origin", Board);
        var session = login.Redeem(await LinkAsync())!;
        var unused = await LinkAsync();
        const string Events = "/hubs/events?kind=ServiceAccount&namespace=default";
        using var stream = new StreamReader(await client.GetStreamAsync(Events));

        _time.Advance(TimeSpan.FromSeconds(599));
        Assert.NotNull(login.IdentityOf(session));
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Null(login.IdentityOf(session));
        Assert.Null(login.Redeem(unused));
        await Assert.ThrowsAnyAsync<IOException>(() => stream.ReadToEndAsync().OrTimeoutAsync());

        // A page can read the 401, and so knows not to retry.
        using var again = await client.GetAsync(Events);
        Assert.Equal(401, (int)again.StatusCode);
        Assert.Equal([Board], again.Headers.GetValues("Access-Control-Allow-Origin"));

        async Task<string> LinkAsync() => (await client.ResponseAsync("POST", "/controlplane/v1/dashboard-links"))
            .Response.Text("link").Split('#')[1];
    }

    [Fact]
    public void A_long_lived_credential_does_not_extend_a_session()
    {
        var login = new DashboardLogin(CertificateAuthority.Create(_time.GetUtcNow()).DeriveKey, _time);
        var session = login.Redeem(login.IssueLink(new Caller("ann", []) { Expires = _time.GetUtcNow().AddYears(1) }))!;
        _time.Advance(TimeSpan.FromHours(11));
        Assert.NotNull(login.IdentityOf(session));
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Null(login.IdentityOf(session));
    }
}
