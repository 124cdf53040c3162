using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Security;

/// <summary>Renews a running server's certificates before they expire, and after the clock is corrected.</summary>
internal sealed class CertificateRenewal(PkiDirectory identity, TimeProvider time, ILogger logger)
{
    // Also how long clients stay locked out after a wrong clock is corrected.
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    public void Start(TaskSupervisor tasks)
    {
        CheckClock();
        tasks.Every("certificate-renewal", Interval, Renew);
    }

    private void Renew()
    {
        try
        {
            if (identity.TryRenew(out var adminExpiry))
            {
                var old = adminExpiry is { } end
                    ? $"; kubeconfigs with the old administrator certificate work until {end:yyyy-MM-dd}"
                    : "";
                logger.LogInformation("renewed certificates in {Directory}{Old}", identity, old);
            }
        }
        catch (Exception rejected) when (rejected is UserException or IOException or UnauthorizedAccessException)
        {
            logger.LogError(
                "cannot renew the certificates in {Directory}; the server certificate expires on "
                + "{End:yyyy-MM-dd}: {Reason}",
                identity, identity.Certificate.Current.NotAfter, rejected.Message);
        }

        CheckClock();
    }

    private void CheckClock()
    {
        var authority = identity.Keys.Active.Authority.Certificate;
        var now = time.GetUtcNow();
        if (LeafPolicy.IsValidAt(authority, now)) return;
        logger.LogError(
            "the cluster's CA is valid from {Start:u} to {End:u}, but this host's time is {Now:u}, so TLS fails. "
            + "Correct the clock. If it is right, replace the CA as docs/operations/keys.md describes",
            authority.NotBefore.ToUniversalTime(), authority.NotAfter.ToUniversalTime(), now);
    }
}
