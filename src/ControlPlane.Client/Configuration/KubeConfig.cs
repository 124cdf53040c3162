using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Client.Configuration;

/// <summary>
/// One or more kubeconfig files, merged as kubectl does: the first definition of a name wins. Immutable.
/// </summary>
public sealed class KubeConfig
{
    /// <summary>
    /// The cluster extension that lists additional servers. kubectl supports one address per cluster and ignores
    /// extensions.
    /// </summary>
    public const string ServersExtension = "controlplane.dev/servers";

    private readonly ImmutableArray<(string File, JsonObject Document)> _files;

    private KubeConfig(ImmutableArray<(string, JsonObject)> files) => _files = files;

    // Whether the file was found above the working directory, and not named by the user.
    private bool IsDiscovered { get; init; }

    /// <summary>The name of the current context, or "" if none is set.</summary>
    public string CurrentContext =>
        _files.Select(file => file.Document.Text("current-context")).FirstOrDefault(name => name.Length > 0) ?? "";

    /// <summary>The names of all contexts.</summary>
    public IEnumerable<string> Contexts => Named("contexts").Select(entry => entry.Entry.Text("name")).Distinct();

    /// <summary>Returns the context whose cluster has this server as its primary address, or null.</summary>
    public string? ContextOf(Uri server) => Contexts.FirstOrDefault(context =>
        Find("contexts", context, "context") is { } found
            && Find("clusters", found.Body.Text("cluster"), "cluster") is { } cluster
        && Uri.TryCreate(cluster.Body.Text("server"), UriKind.Absolute, out var address)
            && address.Authority == server.Authority);

    /// <summary>
    /// Returns the files that <see cref="Load"/> reads. In order of precedence: the explicit path, the files in
    /// <c>KUBECONFIG</c>, the nearest <c>.controlplane/kubeconfig</c> in the working directory or its parents (written
    /// by <c>controlplane dev</c>), and <c>~/.kube/config</c>.
    /// </summary>
    public static IReadOnlyList<string> PathsFor(string? explicitPath)
    {
        if (!string.IsNullOrEmpty(explicitPath)) return [explicitPath];
        var listed = ListedPaths();
        if (listed.Length > 0) return listed;
        for (var directory = new DirectoryInfo(
            Directory.GetCurrentDirectory()); directory is not null; directory = directory.Parent)
        {
            var near = Path.Combine(directory.FullName, ".controlplane", "kubeconfig");
            if (File.Exists(near)) return [near];
        }

        return [HomePath()];
    }

    /// <summary>Loads the effective kubeconfig.</summary>
    /// <param name="explicitPath">The value of <c>--kubeconfig</c>, or null.</param>
    /// <exception cref="KubeConfigException">No file exists, or one is invalid.</exception>
    public static KubeConfig Load(string? explicitPath = null)
    {
        var paths = PathsFor(explicitPath);
        // As in kubectl, some files listed in KUBECONFIG may be missing. At least one must exist.
        var found = paths.Where(File.Exists).ToList();
        if (found.Count == 0)
        {
            throw new KubeConfigException(
                $"no kubeconfig at {string.Join(", ", paths)}: `controlplane dev` writes one and prints the line"
                    + " `export KUBECONFIG=...` to use it; or pass --kubeconfig FILE");
        }

        var isNamed = !string.IsNullOrEmpty(explicitPath) || ListedPaths().Length > 0;
        return new([.. found.Select(path => (path, Parse(ReadFile(path), path)))])
        {
            IsDiscovered = !isNamed && found[0] != HomePath(),
        };
    }

    /// <summary>Parses a kubeconfig from a string.</summary>
    /// <param name="file">The file name for error messages. Relative paths are resolved against its directory.</param>
    public static KubeConfig FromText(string yaml, string file) =>
        new([(file, Parse(Encoding.UTF8.GetBytes(yaml), file))]);

    /// <summary>Returns the client configuration for a context. It never runs an exec plug-in.</summary>
    /// <param name="context">The context's name, or null for the current one.</param>
    /// <exception cref="KubeConfigException">A referenced entry or file is missing or unreadable.</exception>
    public ClientConfig Resolve(string? context = null) => ResolveContext(context, null);

    /// <summary>
    /// Like <see cref="Resolve"/>, but runs the user's exec plug-in. Only for a user's own client: a daemon must not
    /// run a program that a file names.
    /// </summary>
    internal ClientConfig ResolveForUser(string? context, ExecOptions options) => ResolveContext(context, options);

    private static string[] ListedPaths() => (Environment.GetEnvironmentVariable("KUBECONFIG") ?? "")
        .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries);

    private static string HomePath() =>
        Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".kube", "config");

    private ClientConfig ResolveContext(string? context, ExecOptions? options)
    {
        var name = string.IsNullOrEmpty(context) ? CurrentContext : context;
        var where = string.Join(", ", _files.Select(file => file.File));
        if (name.Length == 0)
        {
            throw new KubeConfigException($"{where}: no current-context is set; choose one with `kubectl config"
                + $" use-context NAME` (available: {Listed(Contexts)})");
        }

        var found = Find("contexts", name, "context")
            ?? throw new KubeConfigException($"{where}: context \"{name}\" does not exist; available:"
                + $" {Listed(Contexts)}");
        var clusterName = found.Body.Text("cluster");
        var userName = found.Body.Text("user");
        var cluster = Find("clusters", clusterName, "cluster")
            ?? throw new KubeConfigException($"{found.File}: context \"{name}\" names cluster \"{clusterName}\", which"
                + " does not exist; add it under clusters or correct the context");
        var user = userName.Length == 0 ? ((string File, JsonObject Body)?)null : Find("users", userName, "user")
            ?? throw new KubeConfigException($"{found.File}: context \"{name}\" names user \"{userName}\", which does"
                + " not exist; add it under users or correct the context");
        if (cluster.Body.Text("proxy-url") is { Length: > 0 } proxy)
        {
            throw new KubeConfigException($"{cluster.File}: cluster \"{clusterName}\" has proxy-url {proxy}, which this"
                + " program does not support; remove it and set HTTPS_PROXY instead");
        }

        if (user is not null) RejectUnsupported(user.Value.File, userName, user.Value.Body);
        var @namespace = found.Body.Text("namespace");
        var config = new ClientConfig
        {
            Servers = ServersOf(cluster.File, clusterName, cluster.Body),
            CertificateAuthorities = AuthoritiesOf(cluster.File, clusterName, cluster.Body),
            SkipsServerVerification =
                cluster.Body["insecure-skip-tls-verify"]?.GetValueKind() == System.Text.Json.JsonValueKind.True,
            ServerName = cluster.Body.Text("tls-server-name") is { Length: > 0 } serverName ? serverName : null,
            ClientCertificate = user is not null
                && CertificateOf(user.Value.File, userName, user.Value.Body) is { } certificate
                ? () => certificate
                : null,
            BearerToken = user is null ? null : TokenOf(user.Value.File, userName, user.Value.Body),
            Namespace = @namespace.Length > 0 ? @namespace : "default",
            Source = $"context \"{name}\" in {found.File}",
        };

        // As in kubectl, a token or a certificate takes precedence.
        if (user?.Body["exec"] is not JsonObject exec || config.BearerToken is not null
            || config.ClientCertificate is not null)
        {
            return config;
        }

        RequireExecAllowed(user.Value.File, userName, options);
        var plugin = new ExecPlugin(user.Value.File, userName, exec);
        var program = plugin.ProgramFor(cluster.Body, config, options.HasTerminal);
        return config.With(new ExecCredentials(() => plugin.Run(program, options.Stop), options.Time));
    }

    private void RequireExecAllowed(string file, string user, [NotNull] ExecOptions? options)
    {
        if (options is null)
        {
            throw new KubeConfigException($"{file}: user \"{user}\" authenticates with exec, which only client commands"
                + " run; use a client certificate or a token");
        }

        // The file may have come with a cloned repository.
        if (!IsDiscovered) return;
        throw new KubeConfigException($"{file}: user \"{user}\" runs a program with exec, and this file was only found"
            + " near the working directory; if you trust it, name it with --kubeconfig or KUBECONFIG");
    }

    private static JsonObject Parse(byte[] utf8, string file)
    {
        IReadOnlyList<ManifestDocument> documents;
        try
        {
            documents = YamlDocuments.Read(utf8, file);
        }
        catch (ManifestException error)
        {
            throw new KubeConfigException($"kubeconfig {error.Message}", error);
        }

        // kubectl writes an empty file for an empty configuration.
        if (documents.Count == 0) return [];
        return documents[0].Root as JsonObject
            ?? throw new KubeConfigException($"{file}: not a kubeconfig: it should hold the fields clusters,"
                + " users and contexts");
    }

    private static byte[] ReadFile(string path)
    {
        try
        {
            return BoundedInput.ReadBytes(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new KubeConfigException($"{path}: cannot be read: {error.Message}", error);
        }
    }

    private IEnumerable<(string File, JsonObject Entry)> Named(string list) =>
        _files.SelectMany(file => (file.Document[list] as JsonArray ?? []).OfType<JsonObject>().Select(
            entry => (file.File, entry)));

    private (string File, JsonObject Body)? Find(string list, string name, string body)
    {
        foreach (var (file, entry) in Named(list))
        {
            if (entry.Text("name") == name) return (file, entry[body] as JsonObject ?? []);
        }

        return null;
    }

    // The cluster's own address comes first. The others are for failover.
    private static ImmutableArray<Uri> ServersOf(string file, string name, JsonObject cluster)
    {
        var own = ClientConfig.ParseServers(cluster.Text("server"), $"{file}: cluster \"{name}\"");
        foreach (var extension in (cluster["extensions"] as JsonArray ?? []).OfType<JsonObject>())
        {
            if (extension.Text("name") != ServersExtension
                || extension["extension"]?["servers"] is not JsonArray servers)
            {
                continue;
            }

            var others = ClientConfig.ParseServers(
                string.Join(',', servers.Select(server => server?.ToString())), $"{file}: cluster \"{name}\"");
            return [.. own.Concat(others).DistinctBy(server => server.Authority)];
        }

        return own;
    }

    private static X509Certificate2Collection AuthoritiesOf(string file, string name, JsonObject cluster)
    {
        var authorities = new X509Certificate2Collection();
        if (ReadPem(file, cluster, "certificate-authority", $"cluster \"{name}\"") is not { } pem) return authorities;
        try
        {
            authorities.ImportFromPem(pem);
        }
        catch (CryptographicException error)
        {
            throw new KubeConfigException($"{file}: cluster \"{name}\": certificate-authority is not a PEM"
                + $" certificate: {error.Message}", error);
        }

        return authorities;
    }

    // Ignoring these fields would send requests with different credentials or permissions than the file specifies.
    private static void RejectUnsupported(string file, string name, JsonObject user)
    {
        foreach (var (field, value) in user)
        {
            var isEmpty = value is null or JsonArray { Count: 0 } || value.ToString().Length == 0;
            if (isEmpty || (field == "as-user-extra" && value is JsonObject { Count: 0 })) continue;
            if (field is "auth-provider" or "username" or "password")
            {
                throw new KubeConfigException($"{file}: user \"{name}\" authenticates with {field}, which this"
                + " program does not support; use a client certificate, a token or exec");
            }

            if (field is "as" or "as-uid" or "as-groups" or "as-user-extra")
            {
                throw new KubeConfigException($"{file}: user \"{name}\" impersonates another user with \"{field}\","
                    + " which this program does not support; remove the field, or use that user's own credentials");
            }
        }
    }

    private static X509Certificate2? CertificateOf(string file, string name, JsonObject user)
    {
        var certificate = ReadPem(file, user, "client-certificate", $"user \"{name}\"");
        var key = ReadPem(file, user, "client-key", $"user \"{name}\"");
        if (certificate is null && key is null) return null;
        if (certificate is null || key is null)
        {
            var given = "client-certificate";
            var missing = "client-key";
            if (certificate is null) (given, missing) = (missing, given);
            throw new KubeConfigException($"{file}: user \"{name}\" has {given} but no {missing}; both are needed");
        }

        try
        {
            return ClientKeyPair.FromPem(certificate, key);
        }
        catch (CryptographicException error)
        {
            throw new KubeConfigException($"{file}: user \"{name}\": client-certificate and client-key are not a valid"
            + $" pair: {error.Message}", error);
        }
    }

    private static Func<string>? TokenOf(string file, string name, JsonObject user)
    {
        if (user.Text("token") is { Length: > 0 } token) return () => token;
        if (user.Text("tokenFile") is not { Length: > 0 } tokenFile) return null;
        var path = ResolveRelative(file, tokenFile);
        if (!File.Exists(path))
        {
            throw new KubeConfigException($"{file}: user \"{name}\": tokenFile {path} does not exist");
        }

        return () => BoundedInput.ReadText(path).Trim();
    }

    /// <summary>
    /// Returns PEM text from <c>NAME-data</c> (base64) or from the file at <c>NAME</c>, or null if neither is set.
    /// </summary>
    private static string? ReadPem(string file, JsonObject owner, string field, string what)
    {
        if (owner.Text($"{field}-data") is { Length: > 0 } data)
        {
            try
            {
                return Encoding.UTF8.GetString(Convert.FromBase64String(data));
            }
            catch (FormatException error)
            {
                throw new KubeConfigException($"{file}: {what}: {field}-data is not base64; encode the PEM file"
                + " with base64", error);
            }
        }

        if (owner.Text(field) is not { Length: > 0 } path) return null;
        var full = ResolveRelative(file, path);
        if (!File.Exists(full)) throw new KubeConfigException($"{file}: {what}: {field} {full} does not exist");
        return Encoding.UTF8.GetString(ReadFile(full));
    }

    private static string ResolveRelative(string file, string path) =>
        Path.Combine(Path.GetDirectoryName(Path.GetFullPath(file)) ?? "", path);

    private static string Listed(IEnumerable<string> names) =>
        string.Join(", ", names) is { Length: > 0 } joined ? joined : "none";
}
