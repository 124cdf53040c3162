using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Cli;

/// <summary><c>controlplane version</c>.</summary>
internal static class VersionCommand
{
    public static Command Create(Terminal terminal)
    {
        var output = new OutputOption();
        var clientOnly = new Option<bool>("--client") { Description = "Show only the client version" };
        var command = new CommandWithExamples("version", "Show the client and server versions.", """
            controlplane version
            controlplane version --client -o json
            """)
        {
            output, clientOnly,
        };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var server = parsed.GetValue(clientOnly)
                ? null : await ServerVersionAsync(options, parsed, terminal, cancellationToken);
            if (parsed.GetValue(output) == "json")
            {
                var document = new JsonObject
                {
                    ["clientVersion"] = new JsonObject { ["gitVersion"] = $"v{Product.Version}" },
                };
                if (server is not null) document["serverVersion"] = server;
                terminal.Out.WriteJson(document);
            }
            else
            {
                terminal.Out.WriteLine($"controlplane {Product.Version}");
                if (server is not null) terminal.Out.WriteLine($"server {server["gitVersion"]}");
            }

            return ExitCode.Success;
        });
        return command;
    }

    // The client version is useful by itself, so an unreachable server is only a note, not a failure.
    private static async Task<JsonObject?> ServerVersionAsync(
        ClusterOptions options, ParseResult parsed, Terminal terminal, CancellationToken cancellationToken)
    {
        try
        {
            using var cluster = options.Connect(parsed, terminal);
            return JsonNode.Parse(await cluster.Connection.FetchAsync(
                HttpMethod.Get, "/version", cancellationToken: cancellationToken)) as JsonObject;
        }
        catch (Exception absent) when (absent is KubeConfigException or IOException or ApiException)
        {
            terminal.Error.WriteLine($"(no server: {absent.Message})");
            return null;
        }
    }
}
