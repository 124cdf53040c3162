using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Dashboard.Login;
using ControlPlane.Replica;

namespace ControlPlane.Server.Security;

/// <summary>
/// Records the dashboard's logouts in the store, so that they apply on every server and after a restart. Thread-safe.
/// </summary>
internal sealed class SharedLogouts(DashboardLogin local, IReplicatedStore store, TimeProvider time) : IDashboardLogin
{
    /// <summary>The limit on one user's records, which no quota covers. Each is kept for about twelve hours.</summary>
    public const int PerUserMax = 200;

    // Another server's clock may be behind, and must not see the session revive.
    private static readonly TimeSpan ClockSkewMax = TimeSpan.FromHours(1);

    private readonly KeyRecords _logouts = new(store, KeyRecords.Logouts);

    public string? Redeem(string ticket) => local.Redeem(ticket);

    public string? IdentityOf(string session) =>
        local.IdentityOf(session) is { } identity && _logouts.Find(NameOf(session)) is null ? identity : null;

    public async Task LogOutAsync(string session)
    {
        if (IdentityOf(session) is not { } identity) return;
        await local.LogOutAsync(session);
        try
        {
            await RecordAsync(session, UserRecords.IdOf(DashboardLogin.CallerOf(identity).Name));
        }
        catch (StoreUnavailableException unavailable)
        {
            throw ApiErrors.ServiceUnavailable(unavailable.Message, unavailable);
        }
    }

    // EXPIRY.ID, without the signature. The names therefore sort by expiry.
    private static string NameOf(string session) => string.Join('.', session.Split('.')[..2]);

    // Not canceled with the request, because a user may close the tab at once.
    private async Task RecordAsync(string session, string user)
    {
        var expired = (time.GetUtcNow() - ClockSkewMax).ToUnixTimeSeconds();
        await _logouts.DeleteBeforeAsync($"{expired}", CancellationToken.None);
        if (_logouts.Names.Count(name => _logouts.Find(name).Text("user") == user) >= PerUserMax)
        {
            throw ApiErrors.NotNow($"you have logged out {PerUserMax} times in half a day; to end all of your "
                + "sessions, ask an administrator to revoke your credential");
        }

        await _logouts.PutAsync(NameOf(session), new() { ["user"] = user }, CancellationToken.None);
    }
}
