namespace ControlPlane.Dashboard.Login;

/// <summary>
/// Logs users in at an OpenID Connect provider. The browser holds the state and the PKCE verifier between the two
/// calls, so they may go to different servers. Both throw <see cref="Api.Errors.ApiException"/> with the reason.
/// </summary>
public interface ISingleSignOn
{
    /// <summary>Returns the URL of the provider's login page.</summary>
    Task<string> StartAsync(string redirectUri, string state, string verifier);

    /// <summary>Returns the ticket of a login link.</summary>
    Task<string> FinishAsync(string redirectUri, string code, string verifier, CancellationToken cancellationToken);
}
