using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Client.Configuration;

/// <summary>The <c>exec</c> entry of a kubeconfig's user: the protocol <c>client.authentication.k8s.io</c>.</summary>
/// <param name="file">The kubeconfig that has the entry.</param>
internal sealed class ExecPlugin(string file, string user, JsonObject exec)
{
    private const string ClusterExtension = "client.authentication.k8s.io/exec";

    private static readonly string[] Versions =
        ["client.authentication.k8s.io/v1", "client.authentication.k8s.io/v1beta1"];

    private string Command => exec.Text("command");

    /// <summary>Returns the program to run, with its <c>KUBERNETES_EXEC_INFO</c>.</summary>
    /// <param name="cluster">The kubeconfig's entry, from which <paramref name="config"/> was read.</param>
    /// <param name="hasTerminal">Whether a user can type on standard input.</param>
    /// <exception cref="KubeConfigException">The entry is invalid.</exception>
    public CredentialProgram ProgramFor(JsonObject cluster, ClientConfig config, bool hasTerminal)
    {
        if (Command == "") throw Error("exec.command is missing; set it to the plug-in's name or path");
        var version = exec.Text("apiVersion");
        if (!Versions.Contains(version)) throw Error($"exec.apiVersion is \"{version}\"; set it to {Versions[0]}");
        var isInteractive = IsInteractive(hasTerminal);
        var spec = new JsonObject { ["interactive"] = isInteractive };
        if (exec.Flag("provideClusterInfo") == true) spec["cluster"] = Describe(cluster, config);
        var info = new JsonObject { ["kind"] = "ExecCredential", ["apiVersion"] = version, ["spec"] = spec };
        var variables = exec.Items("env").Select(one => (one.Text("name"), $"{one["value"]}"));
        var arguments = (exec["args"] as JsonArray ?? []).Select(argument => $"{argument}");

        // As in kubectl, a relative path starts at the kubeconfig, and a bare name is looked up in PATH.
        var command = Path.GetFileName(Command) == Command
            ? Command
            : Path.Combine(Path.GetDirectoryName(Path.GetFullPath(file)) ?? "", Command);
        return new CredentialProgram(command, [.. arguments])
        {
            Variables = [.. variables, ("KUBERNETES_EXEC_INFO", info.ToJsonString())],
            Input = isInteractive ? null : "",
        };
    }

    /// <exception cref="KubeConfigException">The program failed, or returned no credential.</exception>
    public ExecCredential Run(CredentialProgram program, CancellationToken cancellationToken)
    {
        try
        {
            var (exitCode, output) = program.Run(cancellationToken);
            if (exitCode != 0) throw Error($"{Command} exited with code {exitCode}; see its messages, and log in");
            return Parse(JsonNode.Parse(output));
        }
        catch (FileNotFoundException)
        {
            var hint = exec.Text("installHint").Trim().ReplaceLineEndings(" ");
            throw Error($"exec.command {Command} was not found; {(hint == "" ? "install it on the PATH" : hint)}");
        }
        catch (IOException failure)
        {
            throw Error($"cannot run exec.command: {failure.Message}");
        }
        catch (JsonException)
        {
            // The parser's message can quote a part of the credential.
            throw Error($"{Command} did not print JSON; its standard output must be only an ExecCredential");
        }
        catch (Exception invalid) when (invalid is CryptographicException or ArgumentException)
        {
            throw Error($"{Command} returned no valid clientCertificateData and clientKeyData: {invalid.Message}");
        }
    }

    private static JsonObject Describe(JsonObject cluster, ClientConfig config)
    {
        var described = new JsonObject { ["server"] = cluster.Text("server") };
        if (config.ServerName is { } name) described["tls-server-name"] = name;
        if (config.SkipsServerVerification) described["insecure-skip-tls-verify"] = true;
        if (config.CertificateAuthorities.Count > 0)
        {
            var pem = Encoding.ASCII.GetBytes($"{config.CertificateAuthorities.ExportCertificatePems()}\n");
            described["certificate-authority-data"] = Convert.ToBase64String(pem);
        }

        var extension = cluster.Items("extensions").FirstOrDefault(one => one.Text("name") == ClusterExtension);
        described["config"] = extension.At("extension")?.DeepClone();
        return described;
    }

    private bool IsInteractive(bool hasTerminal) => exec.Text("interactiveMode") switch
    {
        "Never" => false,
        "IfAvailable" or "" => hasTerminal,
        "Always" when hasTerminal => true,
        "Always" => throw Error("exec.interactiveMode is Always, but standard input is not a terminal; run the command "
            + "in one, or set it to IfAvailable"),
        var other => throw Error($"exec.interactiveMode is \"{other}\"; set it to Never, IfAvailable or Always"),
    };

    private ExecCredential Parse(JsonNode? printed)
    {
        var version = exec.Text("apiVersion");
        if (printed.Text("kind") != "ExecCredential" || printed.Text("apiVersion") != version)
        {
            throw Error($"{Command} did not print an ExecCredential of {version}; set exec.apiVersion to its version");
        }

        var status = printed.Object("status");
        DateTimeOffset? expiry = null;
        if (status.At("expirationTimestamp") is { } written)
        {
            expiry = written.TryGetTime(out var time)
                ? time
                : throw Error($"{Command} returned the expirationTimestamp {Fields.Show(written)}; use RFC 3339");
        }

        X509Certificate2? certificate = null;
        if (status.Text("clientCertificateData") is { Length: > 0 } pem)
        {
            certificate = ClientKeyPair.FromPem(pem, status.Text("clientKeyData"));
        }

        var token = status.Text("token").Trim();
        if (token == "" && certificate is null) throw Error($"{Command} returned no token and no client certificate");
        return new ExecCredential(token, certificate, expiry);
    }

    private KubeConfigException Error(string problem) => new($"{file}: user \"{user}\": {problem}");
}
