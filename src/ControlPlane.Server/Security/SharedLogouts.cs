using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Dashboard.Login;
using ControlPlane.Replica;

namespace ControlPlane.Server.Security;

/// <summary>
/// Records the dashboard's logouts and used links in the store, so that they apply on every server and after a restart.
/// Thread-safe.
/// </summary>
internal sealed class SharedLogouts(DashboardLogin local, IReplicatedStore store, TimeProvider time) : IDashboardLogin
{
    /// <summary>The limit on one user's records of each sort, which no quota covers.</summary>
    public const int PerUserMax = 200;

    // Another server's clock may be behind, and must not see the session revive.
    private static readonly TimeSpan ClockSkewMax = TimeSpan.FromHours(1);

    private readonly KeyRecords _logouts = new(store, KeyRecords.Logouts);
    private readonly KeyRecords _logins = new(store, KeyRecords.Logins);

    public async Task<string?> RedeemAsync(string ticket)
    {
        if (local.IdentityOfLink(ticket) is not { } identity) return null;
        var attempt = Guid.NewGuid().ToString();
        var first = await RecordAsync(_logins, ticket, identity, new() { ["attempt"] = attempt },
            $"you have logged in {PerUserMax} times in two hours; try again later");
        return first.Text("attempt") == attempt ? local.Redeem(ticket) : null;
    }

    public string? IdentityOf(string session) =>
        local.IdentityOf(session) is { } identity && _logouts.Find(NameOf(session)) is null ? identity : null;

    public async Task LogOutAsync(string session)
    {
        if (IdentityOf(session) is not { } identity) return;
        await local.LogOutAsync(session);
        await RecordAsync(_logouts, session, identity, [], $"you have logged out {PerUserMax} times in half a day; "
            + "to end all of your sessions, ask an administrator to revoke your credential");
    }

    // EXPIRY.ID, without the signature. The names therefore sort by expiry.
    private static string NameOf(string session) => string.Join('.', session.Split('.')[..2]);

    // Not canceled with the request, because a user may close the tab at once.
    private async Task<JsonNode?> RecordAsync(
        KeyRecords table, string ticket, string identity, JsonObject record, string limitMessage)
    {
        var user = UserRecords.IdOf(DashboardLogin.CallerOf(identity).Name);
        record["user"] = user;
        try
        {
            var expired = (time.GetUtcNow() - ClockSkewMax).ToUnixTimeSeconds();
            await table.DeleteBeforeAsync($"{expired}", CancellationToken.None);
            return table.Names.Count(name => table.Find(name).Text("user") == user) < PerUserMax
                ? await table.GetOrAddAsync(NameOf(ticket), record, CancellationToken.None)
                : throw ApiErrors.NotNow(limitMessage);
        }
        catch (StoreUnavailableException unavailable)
        {
            throw ApiErrors.ServiceUnavailable(unavailable.Message, unavailable);
        }
    }
}
