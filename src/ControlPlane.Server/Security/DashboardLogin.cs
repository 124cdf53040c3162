using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Dashboard.Login;

namespace ControlPlane.Server.Security;

/// <summary>
/// Issues the dashboard's login links and sessions, which carry their user's identity. They are valid on every server
/// and survive restarts, but expire no later than the credential that requested the link.
/// </summary>
/// <param name="keyFor">Returns the current secret key for a purpose.</param>
internal sealed class DashboardLogin(Func<string, byte[]> keyFor, TimeProvider time) : IDashboardLogin
{
    // The link on the server's console has no identity, which keeps it short.
    private const string ConsoleIdentity = "";

    private static readonly TimeSpan LinkLifetime = TimeSpan.FromHours(1);
    private static readonly TimeSpan SessionLifetime = TimeSpan.FromHours(12);

    // Servers without RBAC derive other keys. They must not accept these tickets, because they ignore the identity.
    private readonly SignedTickets _links = new(() => keyFor("controlplane dashboard user links"), time);
    private readonly SignedTickets _sessions = new(() => keyFor("controlplane dashboard user sessions"), time);

    /// <summary>Returns the user for the result of <see cref="IdentityOf"/>.</summary>
    public static Caller CallerOf(string identity)
    {
        if (identity == ConsoleIdentity) return new("kubernetes-admin", [Caller.Masters, Caller.Authenticated]);
        var user = JsonNode.Parse(identity);
        return new(user.Text("name"), [.. user.Texts("groups")])
        {
            Uid = user.Text("uid"),
            Credential = user.Text("credential"),
            Expires = Timestamps.TryParse(user.Text("expires"), out var expires) ? expires : null,
            Extra = (user.Object("extra") ?? [])
                .ToImmutableDictionary(entry => entry.Key, entry => entry.Value.Texts().ToImmutableArray()),
        };
    }

    /// <summary>Issues the ticket for a user's login link. It can be redeemed once.</summary>
    public string IssueLink(Caller caller)
    {
        var user = new JsonObject { ["name"] = caller.Name };
        user.SetTexts("groups", caller.Groups);
        if (caller.Uid.Length > 0) user["uid"] = caller.Uid;
        if (caller.Credential.Length > 0) user["credential"] = caller.Credential;
        foreach (var (key, values) in caller.Extra) user.ObjectOrNew("extra").SetTexts(key, values);
        if (caller.Expires is { } expires) user["expires"] = Timestamps.Format(expires);
        return _links.Issue(Limit(LinkLifetime, caller), user.ToJsonString()).Ticket;
    }

    /// <summary>Issues an administrator's ticket, for the user who started the server.</summary>
    public string IssueAdministratorLink() => _links.Issue(LinkLifetime, ConsoleIdentity).Ticket;

    /// <summary>Returns the identity in an unused link's ticket, or null if the ticket is invalid.</summary>
    public string? IdentityOfLink(string ticket) => _links.PayloadOf(ticket);

    public Task<string?> RedeemAsync(string ticket) => Task.FromResult(Redeem(ticket));

    /// <summary>Marks the ticket as used in this process only. See <see cref="SharedLogouts"/>.</summary>
    public string? Redeem(string ticket) => _links.PayloadOf(ticket) is { } identity && _links.Revoke(ticket)
        ? _sessions.Issue(Limit(SessionLifetime, CallerOf(identity)), identity).Ticket
        : null;

    public string? IdentityOf(string session) => _sessions.PayloadOf(session);

    /// <summary>Revokes a session in this process only. See <see cref="SharedLogouts"/>.</summary>
    public Task LogOutAsync(string session)
    {
        _sessions.Revoke(session);
        return Task.CompletedTask;
    }

    private TimeSpan Limit(TimeSpan lifetime, Caller caller) =>
        caller.Expires - time.GetUtcNow() is { } remaining && remaining < lifetime ? remaining : lifetime;
}
