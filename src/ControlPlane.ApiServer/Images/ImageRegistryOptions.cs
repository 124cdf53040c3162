using System.Net.Security;

namespace ControlPlane.ApiServer.Images;

/// <summary>Configures a server's part of the image registry.</summary>
/// <param name="Directory">Holds the blobs. Created on the first push.</param>
public sealed record ImageRegistryOptions(string Directory)
{
    public const long DefaultQuotaBytes = 10L << 30;

    /// <summary>
    /// Returns the default of <c>--registry-quota</c>: a quarter of the disk, and so much that half of it is at least
    /// <see cref="DefaultQuotaBytes"/>.
    /// </summary>
    internal static long QuotaFor(long diskBytes) => Math.Max(2 * DefaultQuotaBytes, diskBytes / 4);

    /// <summary>The limit on all blobs and uploads of this server.</summary>
    public long QuotaBytes { get; init; } = DefaultQuotaBytes;

    /// <summary>The limit for each namespace, or null for none.</summary>
    public long? NamespaceQuotaBytes { get; init; }

    /// <summary>The disk space that blobs leave to the Raft log, whatever the quota.</summary>
    public long FreeMinBytes { get; init; } = 1L << 30;

    /// <summary>Returns the current TLS settings, with the server certificate, for requests to other servers.</summary>
    public Func<SslClientAuthenticationOptions> PeerTls { get; init; } =
        () => new() { CertificateChainPolicy = Trust.SystemRoots() };
}
