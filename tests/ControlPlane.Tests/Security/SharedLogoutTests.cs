using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Replica;
using ControlPlane.Server.Security;
using ControlPlane.Store.Commands;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Security;

public sealed class SharedLogoutTests
{
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);
    private readonly LocalStore _store = new();
    private readonly Func<string, byte[]> _keys = CertificateAuthority.Create(DateTimeOffset.UtcNow).DeriveKey;

    [Fact]
    public async Task A_logout_ends_only_that_session_on_every_server_even_if_the_store_is_full()
    {
        var session = LogIn("ann");
        var kept = LogIn("ann");
        await _store.ProposeAsync(new SetQuota(1), default);

        await NewServer().LogOutAsync(session);

        Assert.Null(NewServer().IdentityOf(session));
        Assert.NotNull(NewServer().IdentityOf(kept));
    }

    [Fact]
    public async Task A_link_works_once_across_servers_and_restarts()
    {
        var link = new DashboardLogin(_keys, _time).IssueLink(new Caller("ann", []));
        Assert.NotNull(NewServer().IdentityOf((await NewServer().RedeemAsync(link))!));
        Assert.Null(await NewServer().RedeemAsync(link));
    }

    [Fact]
    public async Task Nothing_is_stored_for_an_invalid_session()
    {
        var server = NewServer();
        await server.LogOutAsync("guess");
        Assert.Null(await server.RedeemAsync("guess"));
        Assert.Equal(0, _store.Latest.KeyCount);
    }

    [Fact]
    public async Task The_records_of_a_user_are_limited_and_deleted_after_their_sessions_have_expired()
    {
        var server = NewServer();
        for (var count = 0; count < SharedLogouts.PerUserMax; count++) await server.LogOutAsync(LogIn("ann"));
        await Assert.ThrowsAsync<ApiException>(() => server.LogOutAsync(LogIn("ann")));
        await server.LogOutAsync(LogIn("bob"));

        _time.Advance(TimeSpan.FromHours(14));
        await server.LogOutAsync(LogIn("ann"));

        Assert.Equal(1, _store.Latest.KeyCount);
    }

    private SharedLogouts NewServer() => new(new DashboardLogin(_keys, _time), _store, _time);

    private string LogIn(string user)
    {
        var login = new DashboardLogin(_keys, _time);
        return login.Redeem(login.IssueLink(new Caller(user, [])))!;
    }
}
