using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Cli;
using ControlPlane.Commands.Membership;

namespace ControlPlane.Commands.Access;

/// <summary><c>controlplane token</c>: creates join tokens for new agents.</summary>
internal static class TokenCommand
{
    public static Command Create(Terminal terminal)
    {
        var command = new Command("token", "Manage the join tokens with which new hosts register as nodes.");
        var lifetime = new DurationOption("--ttl", "Lifetime of the token, from 1m to 720h.", "24h");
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
            """) { lifetime, node };
        var options = ClusterOptions.AddTo(create, hasNamespace: false);
        create.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var duration = lifetime.Get(parsed);
            var body = new JsonObject { ["lifetimeSeconds"] = (long)duration.TotalSeconds };
            if (parsed.GetValue(node) is { } name) body["node"] = name;
            var response =
                await MemberApi.SendAsync(cluster, terminal, HttpMethod.Post, "join-tokens", body, cancellationToken);
            terminal.Out.WriteLine($"{response["token"]}");
            terminal.Error.WriteLine($"valid until {response["expires"]}");
            return ExitCode.Success;
        });
        command.Add(create);
        return command;
    }
}
