using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Client.Configuration;
using ControlPlane.Images.Registries;

namespace ControlPlane.Images.Publishing;

/// <summary>
/// The logins of the user's <c>docker login</c>: from a credential helper, or else from the file's <c>auths</c>. Agents
/// read pull secrets with <see cref="DockerKeyring"/> alone, so a Secret never runs a program.
/// </summary>
internal sealed class DockerLogins
{
    // Docker's key for Docker Hub.
    private const string HubAddress = "https://index.docker.io/v1/";

    private readonly DockerKeyring _keyring = new();
    private readonly JsonNode? _config;
    private readonly Dictionary<string, RegistryLogin?> _fromHelpers = [];

    /// <param name="path">Of <c>config.json</c>, which need not exist.</param>
    /// <exception cref="IOException">The file is malformed.</exception>
    public DockerLogins(string path)
    {
        if (!File.Exists(path)) return;
        try
        {
            var content = Encoding.UTF8.GetBytes(BoundedInput.ReadText(path));
            _keyring.Add(new Dictionary<string, byte[]> { [".dockerconfigjson"] = content });
            _config = JsonNode.Parse(content);
        }
        catch (InvalidDataException malformed)
        {
            throw new IOException($"fix or remove {path}: {malformed.InnerException?.Message}", malformed);
        }
    }

    /// <summary>Receives the failure of a helper. That is no error, because the image may be public.</summary>
    public Action<string>? OnWarning { get; init; }

    /// <summary>Runs a helper. Tests replace it.</summary>
    public Func<CredentialProgram, (int ExitCode, string Output)> Run { get; init; } =
        program => program.Run(CancellationToken.None);

    /// <summary>Returns null to send no login. Runs a registry's helper at most once.</summary>
    public RegistryLogin? Find(ImageReference image)
    {
        if (!_fromHelpers.TryGetValue(image.Registry, out var login))
        {
            _fromHelpers[image.Registry] = login = AskHelper(image.Registry);
        }

        return login ?? (_keyring.Lookup(image) is [var first, ..] ? first : null);
    }

    private static RegistryLogin? LoginOf(JsonNode? printed)
    {
        var user = printed.Text("Username");
        var secret = printed.Text("Secret");
        if (secret == "") return null;
        return user == "<token>" ? new RegistryLogin("", "") { IdentityToken = secret } : new(user, secret);
    }

    private RegistryLogin? AskHelper(string registry)
    {
        var address = registry == "docker.io" ? HubAddress : registry;
        var name = _config.TextOrNull("credHelpers", address) ?? _config.TextOrNull("credHelpers", registry)
            ?? _config.Text("credsStore");
        if (name == "" || registry == ImageTag.RegistryHost) return null;
        var helper = new CredentialProgram($"docker-credential-{name}", ["get"]) { Input = address };
        string problem;
        try
        {
            var (exitCode, output) = Run(helper);
            if (exitCode == 0) return LoginOf(JsonNode.Parse(output));
            if (output.Contains("credentials not found", StringComparison.Ordinal)) return null;
            problem = $"{helper.Command} exited with code {exitCode}: {Excerpt.Of(output.Trim(), 200)}";
        }
        catch (IOException failure)
        {
            problem = failure.Message;
        }
        catch (JsonException)
        {
            problem = $"{helper.Command} did not print JSON";
        }

        OnWarning?.Invoke($"no login for {registry} from Docker's credential helper: {problem}; repair it if the "
            + "image is private");
        return null;
    }
}
