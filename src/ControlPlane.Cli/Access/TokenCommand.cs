using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Access;

/// <summary><c>controlplane token</c>: creates tokens for new nodes and servers.</summary>
internal static class TokenCommand
{
    public static Command Create(Terminal terminal)
    {
        var command = new Command("token", "Manage the tokens with which new hosts join as nodes or servers.");
        var lifetime = new DurationOption(
            "--ttl", "Lifetime of the token, from 1m to 720h (default: 24h). For a server, at most 1h (default: 15m).");
        var role = new Option<string>("--role")
        {
            Description = "A server's token gives the cluster's keys to the first host that uses it.",
            DefaultValueFactory = _ => "node",
        };
        role.AcceptOnlyFromAmong("node", "server");
        var node = new Option<string?>("--node")
        {
            Description = "Restrict the token to this node, which may already exist and then keeps its pods.",
            HelpName = "NAME",
        };
        var create = new CommandWithExamples("create", "Print a new join token. It is valid only for joining: an agent "
            + "exchanges it for a certificate for its node.",
            """
            controlplane token create > join-token        # then copy the file to the new host
            controlplane agent --server https://10.0.0.1:6443 --token-file join-token
            controlplane token create --role server > server-token        # for `controlplane setup` on one host
            """) { lifetime, node, role };
        var options = ClusterOptions.AddTo(create, hasNamespace: false);
        create.SetAction(async (parsed, cancellationToken) =>
        {
            var isForServer = parsed.GetValue(role) == "server";
            if (isForServer && parsed.GetValue(node) is not null)
            {
                throw new InputException("--node is for a node's token; a server's is bound by its first use");
            }

            using var cluster = options.Connect(parsed, terminal);
            var body = new JsonObject();
            if (lifetime.Find(parsed) is { } duration) body["lifetimeSeconds"] = (long)duration.TotalSeconds;
            if (parsed.GetValue(node) is { } name) body["node"] = name;
            var path = isForServer ? "server-tokens" : "join-tokens";
            var response = await MemberApi.SendAsync(cluster, terminal, HttpMethod.Post, path, body, cancellationToken)
                .OrNullIfNotFound() ?? throw new UserException("these servers issue no such token: they use an "
                    + "external etcd. Copy a server's pki/ to the new one instead");
            terminal.WriteSecret([$"{response["token"]}"]);
            terminal.Error.WriteLine($"valid until {response["expires"]}");
            return ExitCode.Success;
        });
        command.Add(create);
        return command;
    }
}
