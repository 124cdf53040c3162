using ControlPlane.ApiServer.Oidc;
using ControlPlane.Dashboard.Login;

namespace ControlPlane.Server.Security;

/// <summary>Turns an OIDC login into a dashboard login link, whose session ends when the ID token expires.</summary>
internal sealed class DashboardSignOn(OidcProvider provider, DashboardLogin login) : ISingleSignOn
{
    public Task<string> StartAsync(string redirectUri, string state, string verifier) =>
        provider.AuthorizationUrlAsync(redirectUri, state, verifier);

    public async Task<string> FinishAsync(
        string redirectUri, string code, string verifier, CancellationToken cancellationToken) =>
        login.IssueLink(await provider.RedeemAsync(redirectUri, code, verifier, cancellationToken));
}
