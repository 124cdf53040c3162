using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Login;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Dashboard.Live;

/// <summary>The authenticated session of one request or hub connection.</summary>
internal sealed class DashboardSession : IDisposable
{
    private readonly IDashboardLogin _login;
    private readonly string _token;
    private readonly IDisposable? _revocation;
    private volatile bool _isRevoked;

    private DashboardSession(IDashboardLogin login, string token, string identity, IDashboardUser user)
    {
        _login = login;
        _token = token;
        User = user;
        Identity = identity;
        Audience = user.IsAdministrator ? "" : identity;
        _revocation = user.WatchRevocation(() => _isRevoked = true);
    }

    public IDashboardUser User { get; }

    public string Identity { get; }

    /// <summary>Equal for sessions that see the same pages.</summary>
    public string Audience { get; }

    /// <summary>False once the session has expired or was logged out, or its user was revoked.</summary>
    public bool IsActive => !_isRevoked && _login.IdentityOf(_token) is not null;

    /// <summary>Returns the request's bearer token, or "" if it has none.</summary>
    public static string TokenOf(HttpContext context)
    {
        const string Prefix = "Bearer ";
        var authorization = context.Request.Headers.Authorization.ToString();
        return authorization.StartsWith(Prefix, StringComparison.Ordinal) ? authorization[Prefix.Length..] : "";
    }

    /// <summary>Opens the session of the request's bearer token.</summary>
    public static Task<DashboardSession?> OpenAsync(
        HttpContext context, IDashboardLogin login, DashboardSources sources) =>
        OpenAsync(context, TokenOf(context), login, sources);

    /// <summary>Returns null, and sets the response's status code, if the token is not an active session.</summary>
    public static async Task<DashboardSession?> OpenAsync(
        HttpContext context, string token, IDashboardLogin login, DashboardSources sources)
    {
        var (session, status) = await FindAsync(token, login, sources, context.RequestAborted);
        if (session is null) context.Response.StatusCode = status;
        return session;
    }

    /// <summary>Returns the session of a token, or else the status code of the rejection.</summary>
    public static async Task<(DashboardSession? Session, int Status)> FindAsync(
        string token, IDashboardLogin login, DashboardSources sources, CancellationToken cancellationToken)
    {
        try
        {
            if (login.IdentityOf(token) is { } identity && sources.UserOf(identity) is var user
                && !await user.IsRevokedAsync(cancellationToken))
            {
                return (new DashboardSession(login, token, identity, user), StatusCodes.Status200OK);
            }

            return (null, StatusCodes.Status401Unauthorized);
        }
        catch (ApiException unavailable)
        {
            return (null, unavailable.Status.Code);
        }
    }

    public void Dispose() => _revocation?.Dispose();
}
