using ControlPlane.ApiServer.Transport;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>Announces and explains the expiry of a credential that no process renews.</summary>
internal static class CredentialExpiry
{
    // A shorter-lived credential gets the last twelfth of its lifetime, or every one of its requests would warn.
    private const int LifetimeParts = 12;

    private static readonly TimeSpan NoticeMax = TimeSpan.FromDays(30);

    /// <summary>Returns the time from which responses announce the expiry.</summary>
    public static DateTimeOffset NoticeFrom(DateTimeOffset issued, DateTimeOffset expires)
    {
        var part = (expires - issued) / LifetimeParts;
        return expires - (part < NoticeMax ? part : NoticeMax);
    }

    /// <param name="subject">The credential, such as "the token".</param>
    public static void Announce(HttpResponse response, string subject, DateTimeOffset expires, string remedy) =>
        WarningHeaders.Add(response, [$"{subject} expires on {Format(expires)}; {remedy}"]);

    /// <summary>Returns a 401, and repeats it in a warning, because kubectl's discovery discards the body.</summary>
    public static ApiException Reject(HttpResponse? response, string subject, DateTimeOffset expired, string remedy)
    {
        var message = $"{subject} expired on {Format(expired)}; {remedy}";
        if (response is not null) WarningHeaders.Add(response, [message]);
        return ApiErrors.Unauthorized(message);
    }

    private static string Format(DateTimeOffset time) => $"{time.UtcDateTime:yyyy-MM-dd 'at' HH:mm} UTC";
}
