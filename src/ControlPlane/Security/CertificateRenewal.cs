using Microsoft.Extensions.Logging;

namespace ControlPlane.Security;

/// <summary>Renews a running server's certificates before they expire, without a restart.</summary>
internal sealed class CertificateRenewal(PkiDirectory identity, TimeProvider time, ILogger logger)
{
    // Renewal starts 30 days before expiry, which allows about sixty attempts.
    private static readonly TimeSpan Interval = TimeSpan.FromHours(12);

    /// <summary>Runs until canceled, then completes normally.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (await IsNextDueAsync(stopping))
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
            catch (Exception rejected) when (rejected is CommandException or IOException or UnauthorizedAccessException)
            {
                logger.LogError(
                    "cannot renew the certificates in {Directory}; the server certificate expires on "
                    + "{End:yyyy-MM-dd}: {Reason}",
                    identity, identity.Certificate.Current.NotAfter, rejected.Message);
            }
        }
    }

    private async Task<bool> IsNextDueAsync(CancellationToken stopping)
    {
        try
        {
            await Task.Delay(Interval, time, stopping);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }
}
