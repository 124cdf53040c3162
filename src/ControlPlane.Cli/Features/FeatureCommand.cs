using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Patches;
using ControlPlane.Cli.Runtime;
using ControlPlane.Server.Migrations;

namespace ControlPlane.Cli.Features;

/// <summary><c>controlplane feature</c>: shows and sets the cluster's features.</summary>
internal static class FeatureCommand
{
    private static string FeatureNames => string.Join(", ", ClusterFeature.All.Select(feature => feature.Name));

    public static Command Create(Terminal terminal) =>
        new("feature", "Turn the features that open ports or keep information about people on and off.")
        {
            List(terminal),
            Enable(terminal),
            Disable(terminal),
        };

    private static Command List(Terminal terminal)
    {
        var command = new CommandWithExamples("list", "Show which features are enabled.", "controlplane feature list");
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var settings = await cluster.Client.GetSettingsAsync(cancellationToken);
            if (json.IsWanted(parsed))
            {
                terminal.Out.WriteJson(JsonOutput.ListOf(ClusterFeature.All.Select(feature => new JsonObject
                {
                    ["name"] = feature.Name,
                    ["state"] = StateOf(feature),
                    ["description"] = feature.Description,
                })));
            }
            else
            {
                var rows = ClusterFeature.All.Select(one => (string[])[one.Name, StateOf(one), one.Description]);
                new TablePrinter(terminal.Out).Print([["NAME", "STATE", "DESCRIPTION"], .. rows]);
            }

            return ExitCode.Success;

            string StateOf(ClusterFeature feature) => settings.IsEnabled(feature) ? "enabled" : "disabled";
        });
        return command;
    }

    private static Command Enable(Terminal terminal)
    {
        var argument = NameArgument();
        var dryRun = new Option<bool>("--dry-run") { Description = "Print what to check, and change nothing" };
        var command = new CommandWithExamples("enable", "Turn a feature on for the whole cluster.", """
            controlplane feature enable load-balancer --dry-run
            controlplane feature enable load-balancer
            """)
        {
            argument, dryRun,
        };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var name = parsed.GetValue(argument)!;
            if (RetiredSwitches.Includes(name))
            {
                terminal.Out.WriteLine($"{name} needs no command; `controlplane feature list` shows the choices");
                return ExitCode.Success;
            }

            var feature = Find(name);
            var isDryRun = parsed.GetValue(dryRun);
            using var cluster = options.Connect(parsed, terminal);
            if (!isDryRun) await SetAsync(cluster.Client, feature, "true", cancellationToken);
            terminal.Out.WriteLine($"feature {name} {(isDryRun ? "would be enabled" : "enabled")}");
            terminal.Out.WriteLine($"  check: {feature.Check}");
            return ExitCode.Success;
        });
        return command;
    }

    private static Command Disable(Terminal terminal)
    {
        var argument = NameArgument();
        var command = new CommandWithExamples(
            "disable", "Turn a feature off for the whole cluster.", "controlplane feature disable ingress")
        {
            argument,
        };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var feature = Find(parsed.GetValue(argument)!);
            using var cluster = options.Connect(parsed, terminal);
            await SetAsync(cluster.Client, feature, "false", cancellationToken);
            terminal.Out.WriteLine($"feature {feature.Name} disabled");
            return ExitCode.Success;
        });
        return command;
    }

    private static Argument<string> NameArgument()
    {
        var argument = new Argument<string>("NAME") { Description = $"One of {FeatureNames}.", HelpName = "NAME" };
        argument.CompletionSources.Add(_ => ClusterFeature.All.Select(feature => feature.Name));
        return argument;
    }

    private static ClusterFeature Find(string name)
    {
        if (ClusterFeature.All.FirstOrDefault(feature => feature.Name == name) is { } found) return found;
        var problem = RetiredSwitches.Includes(name) ? $"\"{name}\" is always on" : $"unknown feature \"{name}\"";
        throw new InputException($"{problem}; use one of {FeatureNames}");
    }

    private static Task SetAsync(
        IResourceClient client, ClusterFeature feature, string value, CancellationToken cancellationToken)
    {
        var document = new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = new JsonObject { ["name"] = ClusterFeature.Key.Name },
            ["data"] = new JsonObject { [feature.Name] = value },
        };

        // An apply creates a missing ConfigMap. With one field manager per feature, it keeps the other keys.
        var query = new WriteQuery($"feature-{feature.Name}") { Force = true };
        return client.PatchAsync(
            ClusterFeature.Key, null, PatchKind.Apply, JsonBytes.Of(document), query, cancellationToken);
    }
}
