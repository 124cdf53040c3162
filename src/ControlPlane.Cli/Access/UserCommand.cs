using System.CommandLine;
using ControlPlane.ApiServer.Administration;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Access;

/// <summary><c>controlplane user</c>: adds, lists and revokes users.</summary>
internal static class UserCommand
{
    public static Command Create(Terminal terminal) => new("user", "Give people access to the cluster, and revoke it.")
    {
        CreateAdd(terminal), CreateList(terminal), CreateRevoke(terminal),
    };

    private static CommandWithExamples CreateAdd(Terminal terminal)
    {
        var name = NameArgument();
        var role = new Option<string>("--role")
        {
            Description = "ClusterRole to grant, such as view, edit or admin.",
            HelpName = "ROLE",
            Required = true,
        };
        var everywhere = new Option<bool>("--all-namespaces", "-A") { Description = "Grant the role cluster-wide." };
        var lifetime = new DurationOption("--ttl", "Lifetime of the kubeconfig, from 10m to 87600h.", "8760h");
        var output = new Option<string?>("--output", "-o")
        {
            Description = "New file to write the kubeconfig to (default: NAME.kubeconfig, which is replaced).",
            HelpName = "FILE",
        };
        var command = new CommandWithExamples("add", "Grant a user a role and write a kubeconfig for them. Run it "
            + "again to grant more roles or to renew the kubeconfig.",
            """
            controlplane user add alice --role view --namespace shop
            controlplane user add bob@example.com --role edit --namespace shop --ttl 720h
            """) { name, role, everywhere, lifetime, output };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var user = parsed.GetValue(name)!;
            var roleName = parsed.GetValue(role)!;
            if (UserRecords.NameError(user) is { } error) throw new InputException($"user name \"{user}\" {error}");
            var duration = lifetime.Get(parsed);
            var path = parsed.GetValue(output) ?? $"{user}.kubeconfig";
            if (parsed.GetValue(output) is not null && Path.Exists(path))
            {
                throw new UserException($"--output: {path} already exists; remove it or choose another file");
            }

            using var cluster = options.Connect(parsed, terminal);
            if (cluster.HasExplicitNamespace == parsed.GetValue(everywhere))
            {
                throw new InputException("choose where the role applies: either --namespace NS or --all-namespaces");
            }

            await AddAsync(cluster, user, roleName, duration, path, terminal, cancellationToken);
            return ExitCode.Success;
        });
        return command;
    }

    /// <summary>Grants the role, in the namespace if one was given, and writes the user's kubeconfig.</summary>
    private static async Task AddAsync(Cluster cluster, string user, string roleName, TimeSpan duration, string path,
        Terminal terminal, CancellationToken cancellationToken)
    {
        var @namespace = cluster.HasExplicitNamespace ? cluster.Namespace : null;
        var users = new UserApi(cluster.Connection);
        await users.RequireRoleAsync(roleName, cancellationToken);
        var home = await users.DefaultNamespaceAsync(user, @namespace, DefaultNamespaceOf(path), cancellationToken);
        var authority = await users.AuthorityAsync(cancellationToken);

        // A dry run first, so that a rejected binding leaves no user behind.
        await users.BindAsync(user, roleName, @namespace, cancellationToken, isDryRun: true);
        var (token, expires) = await users.IssueTokenAsync(user, duration, cancellationToken);
        await users.BindAsync(user, roleName, @namespace, cancellationToken);
        var level = @namespace is null ? null : await users.PodSecurityLevelAsync(@namespace, cancellationToken);

        // Queues explain why a pod is pending, but a binding in a namespace cannot grant a cluster-scoped kind.
        var getsQueues = @namespace is not null && roleName is "view" or "edit" or "admin";
        if (getsQueues) await users.BindAsync(user, UserApi.QueueViewer, null, cancellationToken);
        var servers = cluster.ServersForKubeConfig;
        Write(path, KubeConfigWriter.ToYaml(
            "controlplane", user, servers, authority, token: token, @namespace: home));
        terminal.Out.WriteLine($"user {user} has the role {roleName} in "
            + (@namespace is null ? "all namespaces" : $"namespace {@namespace}")
            + (getsQueues ? ", and can read the queues" : ""));
        if (home != @namespace) terminal.Out.WriteLine($"the kubeconfig's default namespace stays {home}");
        terminal.Out.WriteLine(DescribePodSecurity(@namespace, level));
        terminal.Out.WriteLine($"wrote {path}, valid until {expires}; send it over a private channel");
        if (servers.All(server => server.IsLoopback))
        {
            terminal.Error.WriteLine($"warning: the server address {servers[0].Authority} works only on this host");
        }
    }

    private static string? DefaultNamespaceOf(string kubeconfig)
    {
        try
        {
            return File.Exists(kubeconfig) ? KubeConfig.Load(kubeconfig).Resolve().Namespace : null;
        }
        catch (KubeConfigException)
        {
            return null;
        }
    }

    private static CommandWithExamples CreateList(Terminal terminal)
    {
        var command = new CommandWithExamples("list", "List the users and their roles.", "controlplane user list");
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var users = await new UserApi(cluster.Connection).ListAsync(cancellationToken);
            var rows = users.Select(user => user.ToCells());
            if (json.IsWanted(parsed)) terminal.Out.WriteJson(JsonOutput.ListOf(users.Select(user => user.ToJson())));
            else if (users.Count == 0) terminal.Error.WriteLine("No users. Add one with `controlplane user add`.");
            else new TablePrinter(terminal.Out).Print([["NAME", "ADDED", "ROLES", "EXPIRES"], .. rows]);
            return ExitCode.Success;
        });
        return command;
    }

    private static CommandWithExamples CreateRevoke(Terminal terminal)
    {
        var name = NameArgument();
        var command = new CommandWithExamples("revoke", "Invalidate all tokens and certificates of a user, close their "
            + "open connections and delete the role bindings that `user add` created.",
            "controlplane user revoke alice") { name };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var user = parsed.GetValue(name)!;
            using var cluster = options.Connect(parsed, terminal);
            var users = new UserApi(cluster.Connection);
            var wasRevoked = await users.DeleteRecordAsync(user, cancellationToken);
            var remaining = await users.UnbindAsync(user, cancellationToken);
            if (!wasRevoked)
            {
                throw new UserException($"no user \"{user}\"; see `controlplane user list`. For a name that has only "
                    + "certificates, use `controlplane keys revoke --user`");
            }

            var keys = new KeysApi(cluster, terminal, cancellationToken);
            var result = await RevokeCertificatesAsync(keys, user, terminal);
            terminal.Out.WriteLine($"user {user} revoked");
            if (result is not null) keys.Report(result);
            foreach (var binding in remaining)
            {
                terminal.Error.WriteLine($"warning: {binding} still names {user} and applies if the name is reused");
            }

            return ExitCode.Success;
        });
        return command;
    }

    /// <returns>Null if the cluster's own certificates have that name.</returns>
    private static async Task<RevocationResult?> RevokeCertificatesAsync(KeysApi keys, string user, Terminal terminal)
    {
        if (user is PkiDirectory.AdminName or PkiDirectory.PeerName or PkiDirectory.ServerName)
        {
            terminal.Error.WriteLine($"warning: certificates named {user} stay valid, because the cluster's own have "
                + "that name; to revoke one, run `controlplane keys revoke --file FILE`");
            return null;
        }

        try
        {
            return await keys.CallAsync<RevocationResult>("revoke", new(User: user));
        }
        catch (Exception failure) when (failure is ApiException or UserException)
        {
            throw new UserException($"the tokens of {user} are revoked, but any certificates may still be valid: "
                + $"{failure.Message}. Run `controlplane keys revoke --user {user}`");
        }
    }

    private static Argument<string> NameArgument() => new("NAME") { Description = "The user's name or email address." };

    private static string DescribePodSecurity(string? @namespace, string? level) => level switch
    {
        null => "a cluster-wide role that can create pods, such as edit, is root on the nodes through kube-system",
        "" => $"namespace {@namespace} has no Pod Security level",
        _ => $"pods in namespace {@namespace} must meet the Pod Security level {level}",
    };

    private static void Write(string path, string kubeconfig)
    {
        try
        {
            AtomicFile.WriteSecret(path, kubeconfig);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new UserException($"cannot write {path}: {failure.Message} Run this again with another --output.");
        }
    }
}
