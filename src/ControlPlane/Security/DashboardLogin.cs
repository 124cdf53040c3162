using ControlPlane.ApiServer.Pki;
using ControlPlane.Dashboard.Login;

namespace ControlPlane.Security;

/// <summary>
/// Issues the dashboard's login links and sessions. They are valid on every server and survive restarts.
/// </summary>
internal sealed class DashboardLogin(CertificateAuthority authority, TimeProvider time) : IDashboardLogin
{
    private static readonly TimeSpan LinkLifetime = TimeSpan.FromHours(1);
    private static readonly TimeSpan SessionLifetime = TimeSpan.FromHours(12);

    private readonly SignedTickets _links = new(authority.DeriveKey("controlplane dashboard links"), time);
    private readonly SignedTickets _sessions = new(authority.DeriveKey("controlplane dashboard sessions"), time);

    /// <summary>Issues the ticket for a new login link. It can be redeemed once per server.</summary>
    public string IssueLink() => _links.Issue(LinkLifetime).Ticket;

    public string? Redeem(string ticket) => _links.Revoke(ticket) ? _sessions.Issue(SessionLifetime).Ticket : null;

    public bool IsSession(string session) => _sessions.IsValid(session);

    public void LogOut(string session) => _sessions.Revoke(session);
}
