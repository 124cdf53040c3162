namespace ControlPlane.Dashboard.Login;

/// <summary>
/// Authenticates dashboard users. A login link is <c>https://host/#ticket</c>. Browsers never send the URL fragment, so
/// the ticket does not appear in any log. The page exchanges it once at <c>POST /login</c> for a session token, which
/// it sends with every request.
/// </summary>
/// <remarks>
/// The page stores the token in local storage, which is scoped to the host and port. A cookie would also be sent to
/// other ports of the host, where other users' processes may be listening.
/// </remarks>
public interface IDashboardLogin
{
    /// <summary>
    /// Exchanges a ticket for a session. Returns null if the ticket was already used, has expired or is for another
    /// cluster.
    /// </summary>
    /// <exception cref="ApiException">The ticket's use cannot be recorded. It stays valid.</exception>
    Task<string?> RedeemAsync(string ticket);

    /// <summary>Returns the opaque identity of the user who asked for the link, or null if the session is invalid.
    /// </summary>
    string? IdentityOf(string session);

    /// <summary>Revokes a session. Does nothing if it is invalid.</summary>
    /// <exception cref="ApiException">Other servers may still accept the session.</exception>
    Task LogOutAsync(string session);
}
