using System.Collections.Immutable;
using System.Net;

namespace ControlPlane.Images.Registries;

/// <summary>
/// Maps registries to the endpoints to pull from. By default a registry is reached at its own name over HTTPS;
/// <c>--registries</c> adds mirrors or plain HTTP.
/// </summary>
public sealed class RegistryAddresses
{
    /// <summary>The default, with no mirrors.</summary>
    public static readonly RegistryAddresses Default = new([]);

    private const string Upstream = "upstream";

    private readonly ImmutableArray<(string Registry, Uri Url)> _configured;

    private RegistryAddresses(ImmutableArray<(string, Uri)> configured) => _configured = configured;

    /// <summary>
    /// Parses <c>docker.io=https://mirror.example,docker.io=upstream,r.lan:5000=http://r.lan:5000</c>. A registry's
    /// entries are tried in order, and <c>upstream</c> means the registry itself.
    /// </summary>
    /// <exception cref="FormatException">An entry is invalid.</exception>
    public static RegistryAddresses Parse(string text)
    {
        var configured = ImmutableArray.CreateBuilder<(string, Uri)>();
        foreach (var part in text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            if (part.Split('=', 2) is not [{ Length: > 0 } registry, var address]
                || !Uri.TryCreate(address == Upstream ? DefaultOf(registry) : address, UriKind.Absolute, out var url)
                || url.Scheme is not ("http" or "https"))
            {
                throw new FormatException($"\"{part}\" is not REGISTRY=URL, such as docker.io=https://mirror.example");
            }

            if (url.Query.Length > 0 || url.UserInfo.Length > 0)
            {
                throw new FormatException($"the URL for {registry} has a query or credentials, which are not used: "
                    + "remove them, and put credentials in a Secret listed in imagePullSecrets");
            }

            configured.Add((ImageReference.NormalizeRegistry(registry), url));
        }

        return new(configured.ToImmutable());
    }

    /// <summary>Returns the endpoints to try for a registry, in order. Never empty.</summary>
    internal IEnumerable<RegistryEndpoint> Of(string registry)
    {
        var own = new Uri(DefaultOf(registry));
        return _configured.Where(entry => entry.Registry == registry).Select(entry => entry.Url).DefaultIfEmpty(own)
            .Select(url => new RegistryEndpoint(ApiRootOf(url), IsMirror: url.Authority != own.Authority));
    }

    // Harbor's proxy projects go after /v2, Artifactory's repositories before it.
    private static Uri ApiRootOf(Uri url)
    {
        var path = url.AbsolutePath.TrimEnd('/') + "/";
        return new(url.GetLeftPart(UriPartial.Authority)
            + (path.Contains("/v2/", StringComparison.Ordinal) ? path : $"{path}v2/"));
    }

    // Use plain HTTP on loopback: the traffic cannot be intercepted, and such registries rarely have a certificate.
    private static string DefaultOf(string registry)
    {
        if (registry == ImageReference.DockerHub) return "https://registry-1.docker.io";
        return IsLoopback(registry) ? $"http://{registry}" : $"https://{registry}";
    }

    private static bool IsLoopback(string registry) =>
        Uri.TryCreate($"http://{registry}", UriKind.Absolute, out var url) && (url.DnsSafeHost == "localhost"
            || IPAddress.TryParse(url.DnsSafeHost, out var address) && IPAddress.IsLoopback(address));
}

/// <param name="ApiRoot">The base URL, ending in a slash, to which the repository name is appended.</param>
/// <param name="IsMirror">Whether it mirrors another registry, which is passed in the <c>ns</c> parameter.</param>
internal sealed record RegistryEndpoint(Uri ApiRoot, bool IsMirror)
{
    /// <summary>The path after <c>/v2/</c>, which is part of the repository name in a token's scope.</summary>
    public string RepositoryPrefix =>
        ApiRoot.AbsolutePath[(ApiRoot.AbsolutePath.IndexOf("/v2/", StringComparison.Ordinal) + "/v2/".Length)..];
}
