using System.Collections.Concurrent;
using ControlPlane.Client.Http;

namespace ControlPlane.Images.Registries;

/// <summary>Creates repository clients for all registries and caches their tokens. Thread-safe.</summary>
/// <param name="http">See <see cref="CreateHandler"/>.</param>
internal sealed class RegistryClient(HttpMessageInvoker http, RegistryAddresses addresses, TimeProvider time)
{
    private readonly ConcurrentDictionary<(Uri Repository, RegistryLogin? Login), RegistryToken> _tokens = new();

    /// <summary>The file that logins come from, for error messages. Null stands for a pod's pull secrets.</summary>
    public string? LoginFile { get; init; }

    public static SocketsHttpHandler CreateHandler() => HttpHandlers.Create(
        ClientTls.TrustingSystemRoots(), ProxyPolicy.FromEnvironment,
        handler => handler.ConnectTimeout = TimeSpan.FromSeconds(15));

    /// <summary>
    /// Returns a client of the image's repository for each endpoint of its registry, in the order to try them.
    /// </summary>
    public IReadOnlyList<RepositoryClient> Open(ImageReference image, RegistryLogin? login, PullProgress progress)
    {
        foreach (var expired in _tokens.Where(pair => pair.Value.ExpiresAt <= time.GetUptime()))
        {
            _tokens.TryRemove(expired);
        }

        return [.. addresses.Of(image.Registry).Select(endpoint => new RepositoryClient(
            new(http, image, time), NewSession(endpoint, image, login, "pull"), image, progress, time))];
    }

    /// <summary>Returns a session with the registry itself, never with a mirror.</summary>
    public RepositorySession OpenForPush(ImageReference image, RegistryLogin? login)
    {
        var endpoints = addresses.Of(image.Registry).Concat(RegistryAddresses.Default.Of(image.Registry));
        return NewSession(endpoints.First(endpoint => !endpoint.IsMirror), image, login, "pull,push");
    }

    private RepositorySession NewSession(
        RegistryEndpoint endpoint, ImageReference image, RegistryLogin? login, string actions) =>
        new(new RegistryTransport(http, image, time), endpoint, image, login, _tokens, time)
        {
            Actions = actions,
            LoginFile = LoginFile,
        };
}
