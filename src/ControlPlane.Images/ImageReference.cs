using System.Text.RegularExpressions;

namespace ControlPlane.Images;

/// <summary>An image reference. <c>nginx</c> is short for <c>docker.io/library/nginx:latest</c>.</summary>
/// <param name="Registry">A host with an optional port. Defaults to <see cref="DockerHub"/>.</param>
/// <param name="Tag">Null only if there is a digest.</param>
/// <param name="Digest">Pins the content and takes precedence over the tag. May be null.</param>
public sealed partial record ImageReference(string Registry, string Repository, string? Tag, ContentDigest? Digest)
{
    public const string DockerHub = "docker.io";

    private const string LatestTag = "latest";
    private const int RepositoryLengthMax = 255;

    /// <summary>The reference to request from the registry: the digest if set, otherwise the tag.</summary>
    public string Version => Digest?.ToString() ?? Tag ?? LatestTag;

    /// <exception cref="FormatException">The string is not a valid image reference.</exception>
    public static ImageReference Parse(string text)
    {
        var (name, digest) = text.Split('@', 2) is [var before, var after]
            ? (before, ContentDigest.TryParse(after)
                ?? throw Invalid(text, "the digest must be sha256: and 64 hex digits"))
            : (text, (ContentDigest?)null);
        var registry = DockerHub;
        var slash = name.IndexOf('/');
        if (slash > 0 && IsHost(name[..slash]))
        {
            registry = name[..slash];
            name = name[(slash + 1)..];
        }

        string? tag = null;
        var colon = name.LastIndexOf(':');
        if (colon > name.LastIndexOf('/')) (name, tag) = (name[..colon], name[(colon + 1)..]);
        registry = NormalizeRegistry(registry);
        if (registry == DockerHub && !name.Contains('/')) name = $"library/{name}";

        if (!Host().IsMatch(registry)) throw Invalid(text, $"\"{registry}\" is not a valid host");
        if (!RepositoryName().IsMatch(name) || name.Length > RepositoryLengthMax)
        {
            throw Invalid(text, "the repository must be lowercase letters and digits, separated by . _ - or /");
        }

        if (tag is not null && !TagName().IsMatch(tag))
        {
            throw Invalid(text, "the tag must be at most 128 letters, digits or . _ -");
        }

        return new(registry, name, tag ?? (digest is null ? LatestTag : null), digest);
    }

    /// <summary>Maps the aliases of Docker Hub to <see cref="DockerHub"/>.</summary>
    internal static string NormalizeRegistry(string host) =>
        host is "index.docker.io" or "registry-1.docker.io" ? DockerHub : host;

    /// <summary>Returns the fully qualified reference: registry, repository, tag and digest.</summary>
    public override string ToString() =>
        $"{Registry}/{Repository}{(Tag is null ? "" : $":{Tag}")}{(Digest is { } digest ? $"@{digest}" : "")}";

    // A first component without a dot or port is a Docker Hub account, as in "team/web".
    private static bool IsHost(string part) => part.Contains('.') || part.Contains(':') || part == "localhost";

    private static FormatException Invalid(string text, string why) => new($"invalid image name \"{text}\": {why}");

    [GeneratedRegex(@"^([a-zA-Z0-9]([a-zA-Z0-9.-]*[a-zA-Z0-9])?|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?\z")]
    private static partial Regex Host();

    [GeneratedRegex(@"^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*\z")]
    private static partial Regex RepositoryName();

    [GeneratedRegex(@"^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}\z")]
    private static partial Regex TagName();
}
