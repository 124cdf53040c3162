using System.Collections.Concurrent;
using ControlPlane.Client.Http;

namespace ControlPlane.Agent.Images.Registries;

/// <summary>Creates repository clients for all registries and caches their tokens. Thread-safe.</summary>
/// <param name="http">See <see cref="CreateHandler"/>.</param>
internal sealed class RegistryClient(HttpMessageInvoker http, RegistryAddresses addresses, TimeProvider time)
{
    private readonly RegistryTransport _transport = new(http, time);
    private readonly ConcurrentDictionary<(Uri Repository, RegistryLogin? Login), RegistryToken> _tokens = new();

    public static SocketsHttpHandler CreateHandler() => new()
    {
        AllowAutoRedirect = false,
        UseCookies = false,
        ConnectTimeout = TimeSpan.FromSeconds(15),
        SslOptions = ClientTls.TrustingSystemRoots(),
    };

    /// <summary>
    /// Returns a client of the image's repository for each endpoint of its registry, in the order to try them.
    /// </summary>
    public IReadOnlyList<RepositoryClient> Open(ImageReference image, RegistryLogin? login, PullProgress progress)
    {
        foreach (var expired in _tokens.Where(pair => pair.Value.ExpiresAt <= time.GetUtcNow()))
        {
            _tokens.TryRemove(expired);
        }

        return [.. addresses.Of(image.Registry).Select(endpoint => new RepositoryClient(
            _transport, new(_transport, endpoint, image, login, _tokens, time), image, progress, time))];
    }
}
