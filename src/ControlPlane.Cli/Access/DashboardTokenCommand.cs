using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Access;

/// <summary><c>controlplane dashboard token</c>: issues, lists and revokes read-only tokens.</summary>
internal static class DashboardTokenCommand
{
    private const int NameLengthMax = 40;

    public static Command Create(Terminal terminal)
    {
        var name = new Argument<string>("NAME")
        {
            Description = "Names the client. All tokens with one name and namespace are revoked together.",
            DefaultValueFactory = _ => "default",
        };
        var lifetime = new DurationOption("--ttl", "Lifetime of the token, from 10m to 87600h.", "720h");
        var list = new Option<bool>("--list") { Description = "List the names that have tokens." };
        var revoke = new Option<bool>("--revoke")
        {
            Description = "Invalidate the tokens of NAME and close their connections.",
        };
        var command = new CommandWithExamples("token", "Print a read-only token for your own dashboard. It covers "
            + "all namespaces unless you give one, and cannot read Secrets.", """
            controlplane dashboard token
            controlplane dashboard token wallboard --namespace shop --ttl 2160h
            controlplane dashboard token --list
            controlplane dashboard token wallboard --namespace shop --revoke
            """) { name, lifetime, list, revoke };
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var isJson = json.IsWantedWith(list, parsed);
            var client = parsed.GetValue(name)!;
            var duration = lifetime.Get(parsed);
            Validate(client, duration, parsed.GetValue(lifetime)!);
            if (parsed.GetValue(list) && parsed.GetValue(revoke))
            {
                throw new InputException("--list and --revoke cannot be combined; choose one");
            }

            using var cluster = options.Connect(parsed, terminal);
            var @namespace = cluster.HasExplicitNamespace ? cluster.Namespace : null;
            var tokens = new DashboardTokens(cluster, @namespace);
            var scope = @namespace is null ? "all namespaces" : $"namespace {@namespace}";
            if (parsed.GetValue(list))
            {
                Print(terminal, await tokens.ListAsync(cancellationToken), isJson);
            }
            else if (parsed.GetValue(revoke))
            {
                if (!await tokens.RevokeAsync(client, cancellationToken))
                {
                    throw new UserException(
                        $"no dashboard token \"{client}\" for {scope}; see `controlplane dashboard token --list`");
                }

                terminal.Out.WriteLine($"dashboard token {client} for {scope} revoked");
            }
            else
            {
                var (token, expires) = await tokens.IssueAsync(client, duration, cancellationToken);
                terminal.WriteSecret([token]);
                terminal.Error.WriteLine($"The token can read {scope}, except Secrets, until {expires}.");
                terminal.Error.WriteLine($"To revoke it: controlplane dashboard token {client} "
                    + $"{(@namespace is null ? "" : $"--namespace {@namespace} ")}--revoke");
            }

            return ExitCode.Success;
        });
        return command;
    }

    private static void Print(Terminal terminal, List<DashboardToken> tokens, bool isJson)
    {
        if (isJson)
        {
            terminal.Out.WriteJson(JsonOutput.ListOf(tokens.Select(token => new JsonObject
            {
                ["name"] = token.Name,
                ["namespace"] = token.Namespace,
                ["created"] = token.Created,
            })));
            return;
        }

        var rows = tokens.Select(token => new[] { token.Name, token.Namespace ?? "<all>", token.Created });
        if (tokens.Count == 0) terminal.Error.WriteLine("No dashboard tokens.");
        else new TablePrinter(terminal.Out).Print([["NAME", "NAMESPACE", "CREATED"], .. rows]);
    }

    private static void Validate(string name, TimeSpan lifetime, string typedLifetime)
    {
        if (name.Length is 0 or > NameLengthMax || name[0] == '-' || name[^1] == '-'
            || !name.All(letter => letter is (>= 'a' and <= 'z') or (>= '0' and <= '9') or '-'))
        {
            throw new InputException($"NAME: \"{name}\" is invalid; use up to {NameLengthMax} lowercase letters, "
                + "digits and inner hyphens, such as wallboard");
        }

        if (lifetime < TimeSpan.FromMinutes(10) || lifetime > TimeSpan.FromHours(87600))
        {
            throw new InputException($"--ttl: {typedLifetime} is out of range; use a value from 10m to 87600h");
        }
    }
}
