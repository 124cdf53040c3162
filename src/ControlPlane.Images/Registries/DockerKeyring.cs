using System.IO.Enumeration;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Images.Registries;

/// <summary>
/// The credentials from a pod's pull secrets, matched to images by the kubelet's rules. A key has a host whose labels
/// may be globs, an optional port that must match exactly, and an optional repository prefix.
/// </summary>
internal sealed class DockerKeyring
{
    private readonly List<(string Key, RegistryLogin Login)> _entries = [];

    /// <summary>
    /// Adds the entries of a <c>kubernetes.io/dockerconfigjson</c> or <c>kubernetes.io/dockercfg</c> Secret.
    /// </summary>
    /// <exception cref="InvalidDataException">The Secret has another type or is malformed.</exception>
    public void Add(IReadOnlyDictionary<string, byte[]> secret)
    {
        var key = secret.ContainsKey(".dockerconfigjson") ? ".dockerconfigjson" : ".dockercfg";
        if (!secret.TryGetValue(key, out var json))
        {
            throw new InvalidDataException("it has no key .dockerconfigjson or .dockercfg");
        }

        try
        {
            var root = JsonNode.Parse(json, new() { PropertyNameCaseInsensitive = true });
            foreach (var (name, entry) in (key == ".dockercfg" ? root : root?["auths"]) as JsonObject ?? [])
            {
                if (entry is JsonObject fields && LoginOf(fields) is { } login) _entries.Add((Normalize(name), login));
            }
        }
        catch (Exception wrong) when (
            wrong is JsonException or FormatException or InvalidOperationException or ArgumentException)
        {
            throw new InvalidDataException($"{key} cannot be read: {wrong.Message}", wrong);
        }
    }

    /// <summary>
    /// Returns the credentials to try for an image: the most specific key first, then in the order of
    /// <see cref="Add"/>.
    /// </summary>
    public IReadOnlyList<RegistryLogin> Lookup(ImageReference image) =>
    [
        .. _entries.Where(entry => Matches(entry.Key, image))
            .OrderByDescending(entry => entry.Key, StringComparer.Ordinal).Select(entry => entry.Login).Distinct(),
    ];

    private static RegistryLogin? LoginOf(JsonObject entry)
    {
        string StringOf(string name) => (string?)entry[name] ?? "";
        var user = StringOf("username");
        var password = StringOf("password");
        if (StringOf("auth").Trim() is { Length: > 0 } auth)
        {
            var padded = auth + new string('=', -auth.Count(character => !char.IsWhiteSpace(character)) & 3);
            (user, password) = Encoding.UTF8.GetString(Convert.FromBase64String(padded)).Split(':', 2)
                is [var name, var secret] ? (name, secret) : throw new FormatException("auth is not USER:PASSWORD");
        }

        var login = new RegistryLogin(user, password)
        {
            IdentityToken = StringOf("identitytoken"),
            RegistryToken = StringOf("registrytoken"),
        };
        return login == new RegistryLogin("", "") ? null : login;
    }

    // "https://index.docker.io/v1/" becomes "docker.io/".
    private static string Normalize(string key)
    {
        var scheme = key.IndexOf("://", StringComparison.Ordinal);
        var parts = (scheme < 0 ? key : key[(scheme + 3)..]).Split('/').ToList();
        if (parts is [_, "v1" or "v2", ..]) parts.RemoveAt(1);
        return $"{ImageReference.NormalizeRegistry(parts[0])}/{string.Join('/', parts.Skip(1))}";
    }

    private static bool Matches(string key, ImageReference image)
    {
        var slash = key.IndexOf('/');
        var (patterns, port) = Split(key[..slash]);
        var (labels, imagePort) = Split(image.Registry);
        return port == imagePort && patterns.Length == labels.Length
            && patterns.Zip(labels).All(pair => FileSystemName.MatchesSimpleExpression(pair.First, pair.Second))
            && image.Repository.StartsWith(key[(slash + 1)..], StringComparison.Ordinal);
    }

    private static (string[] Labels, string Port) Split(string authority) =>
        authority.LastIndexOf(':') is var colon && colon > authority.LastIndexOf(']')
            ? (authority[..colon].Split('.'), authority[colon..]) : (authority.Split('.'), "");
}
