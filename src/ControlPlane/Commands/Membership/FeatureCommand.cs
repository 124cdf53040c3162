using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Patches;
using ControlPlane.Cli;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Commands.Membership;

/// <summary><c>controlplane feature</c>: shows and sets the cluster's feature switches.</summary>
internal static class FeatureCommand
{
    public static Command Create(Terminal terminal) =>
        new("feature", "Manage the features that are on in new clusters, and off in upgraded ones until enabled.")
        {
            List(terminal),
            Set(terminal, "enable", "Turn a feature on for the whole cluster.", "true"),
            Set(terminal, "disable", "Turn a feature off for the whole cluster.", "false"),
        };

    /// <summary>Returns the ConfigMap of switches, or null if the cluster has none.</summary>
    public static async Task<ConfigMap?> ReadAsync(IResourceClient client, CancellationToken cancellationToken)
    {
        try
        {
            return (await client.GetAsync(ClusterFeature.Key, cancellationToken)).As<ConfigMap>();
        }
        catch (ApiException absent) when (absent.IsNotFound)
        {
            return null;
        }
    }

    private static Command List(Terminal terminal)
    {
        var command = new CommandWithExamples("list", "Show which features are enabled.", "controlplane feature list");
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var switches = await ReadAsync(cluster.Client, cancellationToken);
            List<string[]> rows = [["NAME", "STATE", "DESCRIPTION"]];
            foreach (var feature in ClusterFeature.All)
            {
                rows.Add([feature.Name, feature.IsEnabledIn(switches) ? "enabled" : "disabled", feature.Description]);
            }

            new TablePrinter(terminal.Out).Print(rows);
            return ExitCode.Success;
        });
        return command;
    }

    private static Command Set(Terminal terminal, string verb, string description, string value)
    {
        var names = ClusterFeature.All.Select(feature => feature.Name).ToList();
        var argument = new Argument<string>("NAME") { Description = $"One of {string.Join(", ", names)}." };
        var command = new CommandWithExamples(verb, description, $"controlplane feature {verb} ingress") { argument };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var name = parsed.GetValue(argument)!;
            if (!names.Contains(name))
            {
                throw new UsageException($"unknown feature \"{name}\"; use one of {string.Join(", ", names)}");
            }

            using var cluster = options.Connect(parsed, terminal);
            var document = new JsonObject
            {
                ["apiVersion"] = "v1",
                ["kind"] = "ConfigMap",
                ["metadata"] = new JsonObject { ["name"] = ClusterFeature.Key.Name },
                ["data"] = new JsonObject { [name] = value },
            };

            // An apply creates a missing ConfigMap. With one field manager per feature, it keeps the other keys.
            await cluster.Client.PatchAsync(ClusterFeature.Key, null, PatchKind.Apply,
                Encoding.UTF8.GetBytes(document.ToJsonString()), new($"feature-{name}") { Force = true },
                cancellationToken);
            terminal.Out.WriteLine($"feature {name} {verb}d");
            return ExitCode.Success;
        });
        return command;
    }
}
