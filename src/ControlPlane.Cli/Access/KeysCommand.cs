using System.CommandLine;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Administration;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Cli.Access;

/// <summary><c>controlplane keys</c>: rotates the cluster's keys and revokes certificates.</summary>
internal static class KeysCommand
{
    public static Command Create(Terminal terminal) => new("keys", "Rotate the cluster's keys and revoke certificates.")
    {
        Status(terminal), Rotate(terminal), NewKubeConfig(terminal), Retire(terminal), Revoke(terminal),
    };

    private static Command Status(Terminal terminal)
    {
        var output = new OutputOption();
        var command = new CommandWithExamples("status",
            "Show the active keys, the progress of a rotation, and the revoked certificates.",
            "controlplane keys status") { output };
        return WithAction(command, terminal, async (parsed, keys) =>
        {
            var status = await keys.SendAsync("status", new());
            if (parsed.GetValue(output) is null) Print(AdministrationBodies.ReadResponse<KeysStatus>(status), terminal);
            else terminal.Out.WriteJson(status);
        });
    }

    private static Command Rotate(Terminal terminal)
    {
        var kinds = new Argument<string[]>("KEY")
        {
            Description = "ca (includes token), token or encryption",
            Arity = ArgumentArity.OneOrMore,
        };
        kinds.AcceptOnlyFromAmong("ca", "token", "encryption");
        var force = new Option<bool>("--force") { Description = "Do not wait for unreachable servers" };
        var timeout = TimeoutOption();
        var command = new CommandWithExamples("rotate",
            "Generate new keys and switch all servers to them. Old credentials work until `keys retire`.", """
            controlplane keys rotate ca
            controlplane keys rotate encryption
            """) { kinds, force, timeout };
        return WithAction(command, terminal, (parsed, keys) => keys.RotateAsync(
            parsed.GetValue(kinds)!, parsed.GetValue(force), timeout.Get(parsed)));
    }

    private static Command NewKubeConfig(Terminal terminal)
    {
        var file = new Argument<string>("FILE") { Description = "File to create" };
        var command = new CommandWithExamples("kubeconfig",
            "Write an administrator's kubeconfig with a new certificate from the active CA.",
            "controlplane keys kubeconfig admin.kubeconfig") { file };
        return WithAction(command, terminal, async (parsed, keys) =>
        {
            var path = parsed.GetValue(file)!;
            if (path.Length == 0 || Path.Exists(path)) throw new InputException($"\"{path}\" is not a new file");
            var issued = await keys.CallAsync<AdminCredentials>("credentials", new());
            AtomicFile.WriteSecret(path, KubeConfigWriter.ToYaml("controlplane", issued.User, keys.Servers,
                issued.Authorities, issued.Certificate, issued.Key));
            terminal.Out.WriteLine($"export KUBECONFIG={Path.GetFullPath(path)}");
        });
    }

    private static Command Retire(Terminal terminal)
    {
        var force = new Option<bool>("--force")
        {
            Description = "Do not wait for unreachable servers or for agents; those that lag are locked out",
        };
        var grace = new DurationOption(
            "--grace", "Time for pods to read their new tokens, after all agents have switched", "2m");
        var timeout = TimeoutOption();
        var command = new CommandWithExamples("retire",
            "Finish a rotation: reject all certificates and tokens that the old keys signed.",
            "controlplane keys retire") { force, grace, timeout };
        return WithAction(command, terminal, (parsed, keys) => keys.RetireAsync(
            parsed.GetValue(force), grace.Get(parsed), timeout.Get(parsed)));
    }

    private static Command Revoke(Terminal terminal)
    {
        Option<string?> file = new("--file") { Description = "A certificate or kubeconfig", HelpName = "FILE" };
        Option<string?> serial = new("--serial") { Description = "A certificate's serial number", HelpName = "HEX" };
        Option<string?> user = new("--user") { Description = "All certificates with this CN", HelpName = "NAME" };
        Option<string?> node = new("--node") { Description = "All certificates of this node", HelpName = "NAME" };
        var command = new CommandWithExamples("revoke",
            "Reject existing certificates on all ports, and close their streams. This cannot be undone.", """
            controlplane keys revoke --file ann.crt
            controlplane keys revoke --node worker-1
            controlplane keys revoke --user kubernetes-admin     # then copy DATA/kubeconfig from a server
            """) { file, serial, user, node };
        return WithAction(command, terminal, async (parsed, keys) =>
        {
            if (new[] { file, serial, user, node }.Select(option => parsed.GetValue(option)).OfType<string>().ToList()
                is not [{ Length: > 0 }])
            {
                throw new InputException("specify exactly one of --file, --serial, --user and --node");
            }

            var number = parsed.GetValue(file) is { } path ? SerialIn(path) : parsed.GetValue(serial);
            var name = parsed.GetValue(node) is { } scope ? new NodeScope(scope).UserName : parsed.GetValue(user);
            var result = await keys.CallAsync<RevocationResult>("revoke", new(Serial: number, User: name));
            terminal.Out.WriteLine(
                name is null ? $"revoked certificate {number}" : $"revoked all existing certificates of {name}");
            keys.Report(result);
        });
    }

    private static string SerialIn(string path)
    {
        var text = BoundedInput.ReadText(path);
        try
        {
            using var certificate = text.Contains("-----BEGIN") ? X509Certificate2.CreateFromPem(text)
                : KubeConfig.Load(path).Resolve().ClientCertificate?.Invoke() ?? throw new UserException(
                    $"{path} has no client certificate; revoke a user's token with `controlplane user revoke`");
            return certificate.Subject != certificate.Issuer ? certificate.SerialNumber
                : throw new UserException($"{path} is a CA; replace it with `controlplane keys rotate ca`");
        }
        catch (CryptographicException invalid)
        {
            throw new UserException($"--file {path}: {invalid.Message}");
        }
    }

    private static DurationOption TimeoutOption() => new("--timeout", "How long to wait for each step", "2m");

    private static Command WithAction(Command command, Terminal terminal, Func<ParseResult, KeysApi, Task> run)
    {
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            await run(parsed, new(cluster, terminal, cancellationToken));
            return ExitCode.Success;
        });
        return command;
    }

    private static void Print(KeysStatus status, Terminal terminal)
    {
        List<string[]> rows =
        [
            ["CA", $"{status.Ca}, expires {status.CaExpires}"],
            ["token key", status.TokenKey],
            ["encryption key", status.EncryptionKey ?? "none: Secrets are not encrypted"],
            ["rotation", status.Phase switch
            {
                KeysStatus.Prepared =>
                    "new keys are not in use yet; repeat `controlplane keys rotate` if it was interrupted",
                KeysStatus.Activated => "old credentials are still accepted; finish with `controlplane keys retire`",
                _ => "none in progress",
            }],
            .. status.PendingNodes.Select(node => new[] { "node with old keys", node }),
            .. status.Revoked.Select(entry => entry.Split('/', 3))
                .Select(parts => new[] { $"revoked {parts[0]}", parts[^1] }),
        ];
        new TablePrinter(terminal.Out).Print(rows);
        terminal.Out.WriteLine();
        var unencrypted = status.EncryptionKey is null ? "plain" : "pending";
        new TablePrinter(terminal.Out).Print([
            ["SERVER", "STATE", "KEYS", "SECRETS"],
            .. status.Servers.Select(server => new[]
            {
                server.Name, server.Reachable ? "reachable" : "unreachable",
                server.Current ? "current" : "different",
                server.Encrypted ? "encrypted" : unencrypted,
            })]);
    }
}
