using System.Text.RegularExpressions;

namespace ControlPlane.Agent.Images;

/// <summary>The name of an image. <c>nginx</c> is short for <c>docker.io/library/nginx:latest</c>.</summary>
/// <param name="Registry">A host, perhaps with a port. <see cref="DockerHub"/> when the name has none.</param>
/// <param name="Tag">Null only when there is a digest.</param>
/// <param name="Digest">Names the content; wins over the tag. Null: the tag's content may change.</param>
public sealed partial record ImageReference(string Registry, string Repository, string? Tag, ContentDigest? Digest)
{
    public const string DockerHub = "docker.io";

    private const string LatestTag = "latest";
    private const int RepositoryLengthMax = 255;

    /// <summary>The part of the name that a registry is asked for: digest or tag.</summary>
    public string Version => Digest?.ToString() ?? Tag ?? LatestTag;

    /// <exception cref="FormatException">The text is not a name of an image; the message says why.</exception>
    public static ImageReference Parse(string text)
    {
        var (name, digest) = text.Split('@', 2) is [var before, var after]
            ? (before, ContentDigest.TryParse(after)
                ?? throw Invalid(text, "after @ stands sha256: and 64 hexadecimal digits"))
            : (text, (ContentDigest?)null);
        var registry = DockerHub;
        var slash = name.IndexOf('/');
        if (slash > 0 && IsHost(name[..slash])) (registry, name) = (name[..slash], name[(slash + 1)..]);

        string? tag = null;
        var colon = name.LastIndexOf(':');
        if (colon > name.LastIndexOf('/')) (name, tag) = (name[..colon], name[(colon + 1)..]);
        registry = NormalizeRegistry(registry);
        if (registry == DockerHub && !name.Contains('/')) name = $"library/{name}";

        if (!Host().IsMatch(registry)) throw Invalid(text, $"\"{registry}\" is not a host");
        if (!RepositoryName().IsMatch(name) || name.Length > RepositoryLengthMax)
        {
            throw Invalid(text, "a repository has lowercase letters, digits and single . _ - / between them");
        }

        if (tag is not null && !TagName().IsMatch(tag))
        {
            throw Invalid(text, "a tag has up to 128 letters, digits and . _ -");
        }

        return new(registry, name, tag ?? (digest is null ? LatestTag : null), digest);
    }

    /// <summary>Maps the aliases of Docker Hub to <see cref="DockerHub"/>.</summary>
    internal static string NormalizeRegistry(string host) =>
        host is "index.docker.io" or "registry-1.docker.io" ? DockerHub : host;

    /// <summary>The whole name: registry, repository, tag and digest.</summary>
    public override string ToString() =>
        $"{Registry}/{Repository}{(Tag is null ? "" : $":{Tag}")}{(Digest is { } digest ? $"@{digest}" : "")}";

    // A first part without dot and port is an account of Docker Hub: "team/web".
    private static bool IsHost(string part) => part.Contains('.') || part.Contains(':') || part == "localhost";

    private static FormatException Invalid(string text, string why) => new($"invalid image name \"{text}\": {why}");

    [GeneratedRegex(@"^([a-zA-Z0-9]([a-zA-Z0-9.-]*[a-zA-Z0-9])?|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?\z")]
    private static partial Regex Host();

    [GeneratedRegex(@"^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*\z")]
    private static partial Regex RepositoryName();

    [GeneratedRegex(@"^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}\z")]
    private static partial Regex TagName();
}
