using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Patches;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli;
using ControlPlane.Client;
using ControlPlane.Platform;

namespace ControlPlane.Commands.Membership;

/// <summary><c>controlplane feature</c>: shows and sets the cluster's feature switches.</summary>
internal static class FeatureCommand
{
    private static string FeatureNames => string.Join(", ", ClusterFeature.All.Select(feature => feature.Name));

    private static string ReleaseNames => string.Join(", ", ReleaseSwitch.All.Select(one => one.Release.Name));

    public static Command Create(Terminal terminal) =>
        new("feature", "Turn features on and off. They are on in new clusters, and off in upgraded ones until enabled.")
        {
            List(terminal),
            Enable(terminal),
            Disable(terminal),
        };

    /// <summary>Prints the state of each feature, and for a pending one the reason.</summary>
    /// <param name="servers">Null if the caller may not list them.</param>
    internal static void Print(ClusterSettings switches, MemberListing? servers, Terminal terminal, bool isJson = false)
    {
        List<(ClusterFeature Feature, string State)> rows = [];
        List<string> problems = [];
        foreach (var feature in ClusterFeature.All)
        {
            var state = switches.IsEnabled(feature) ? "enabled" : "disabled";
            if (state == "enabled" && servers is not null
                && FeatureSupport.FindProblem(servers, feature.Release) is { } problem)
            {
                // A server that reports no level may well know the feature.
                var isPending = servers.Members.Any(member => member.VersionLevel < feature.Release.VersionLevel);
                if (isPending) state = "pending";
                problems.Add($"features of {feature.Release.Name} {(isPending ? "are" : "may be")} pending: {problem}");
            }

            rows.Add((feature, state));
        }

        if (isJson)
        {
            terminal.Out.WriteJson(JsonOutput.ListOf(rows.Select(row => new JsonObject
            {
                ["name"] = row.Feature.Name,
                ["state"] = row.State,
                ["release"] = row.Feature.Release.Name,
                ["description"] = row.Feature.Description,
            })));
        }
        else
        {
            var cells = rows.Select(
                row => (string[])[row.Feature.Name, row.State, row.Feature.Release.Name, row.Feature.Description]);
            new TablePrinter(terminal.Out).Print([["NAME", "STATE", "RELEASE", "DESCRIPTION"], .. cells]);
        }

        if (servers is null) problems.Add("you may not list the servers, so some may not know an enabled feature");
        foreach (var problem in problems.Distinct()) terminal.Error.WriteLine($"warning: {problem}");
    }

    private static Command List(Terminal terminal)
    {
        var command = new CommandWithExamples("list", "Show which features are enabled.", "controlplane feature list");
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var switches = await cluster.Client.GetSettingsAsync(cancellationToken);
            MemberListing? servers;
            try
            {
                servers = await ListServersAsync(cluster, terminal, cancellationToken);
            }
            catch (ApiException forbidden) when (forbidden.Status.Code == 403)
            {
                servers = null;
            }

            Print(switches, servers, terminal, json.IsWanted(parsed));
            return ExitCode.Success;
        });
        return command;
    }

    private static Command Enable(Terminal terminal)
    {
        var argument = new Argument<string>("NAME")
        {
            Description = $"A release ({ReleaseNames}), or one of {FeatureNames}.",
            HelpName = "NAME",
        };
        argument.CompletionSources.Add(_ => ClusterFeature.All.Select(feature => feature.Name));
        argument.CompletionSources.Add(_ => ReleaseSwitch.All.Select(one => one.Release.Name));
        var dryRun = new Option<bool>("--dry-run") { Description = "Print what to check, and change nothing" };
        var command = new CommandWithExamples("enable",
            "Turn a feature, or the features of a release, on for the whole cluster. A release leaves out its version "
            + "level and the features that you have disabled.", """
            controlplane feature enable 0.7 --dry-run
            controlplane feature enable 0.7
            controlplane feature enable ingress
            """)
        {
            argument, dryRun,
        };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var name = parsed.GetValue(argument)!;
            var isDryRun = parsed.GetValue(dryRun);
            var feature = FindFeature(name);
            var releaseSwitch = ReleaseSwitch.All.FirstOrDefault(one => one.Release.Name == name);
            var release = feature?.Release ?? releaseSwitch?.Release ?? throw new InputException(
                $"unknown feature \"{name}\"; use a release ({ReleaseNames}), or one of {FeatureNames}");

            using var cluster = options.Connect(parsed, terminal);
            await RequireSupportAsync(name, release, cluster, terminal, cancellationToken);
            if (releaseSwitch is not null)
            {
                await releaseSwitch.EnableAsync(cluster.Client, isDryRun, terminal.Out, cancellationToken);
            }
            else
            {
                if (!isDryRun) await SetAsync(cluster.Client, name, "true", cancellationToken);
                ReleaseSwitch.PrintEnabled(feature!, isDryRun, terminal.Out);
            }

            return ExitCode.Success;
        });
        return command;
    }

    // Needs no check of the servers: an opt-out is most useful before the upgrade.
    private static Command Disable(Terminal terminal)
    {
        var argument = new Argument<string>("NAME") { Description = $"One of {FeatureNames}.", HelpName = "NAME" };
        argument.CompletionSources.Add(_ => ClusterFeature.All.Select(feature => feature.Name));
        var command = new CommandWithExamples("disable",
            "Turn a feature off for the whole cluster. Enabling its release then leaves it off.",
            "controlplane feature disable ingress")
        {
            argument,
        };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var name = parsed.GetValue(argument)!;
            var feature = FindFeature(name)
                ?? throw new InputException($"unknown feature \"{name}\"; use one of {FeatureNames}");
            using var cluster = options.Connect(parsed, terminal);
            var switches = await SetAsync(cluster.Client, name, "false", cancellationToken);
            terminal.Out.WriteLine(switches.IsEnabled(feature)
                ? $"feature {name} stays enabled until you also disable the higher version levels, which include it"
                : $"feature {name} disabled");
            return ExitCode.Success;
        });
        return command;
    }

    private static ClusterFeature? FindFeature(string name) =>
        ClusterFeature.All.FirstOrDefault(feature => feature.Name == name);

    /// <exception cref="UserException">Some server may not know the release's features.</exception>
    private static async Task RequireSupportAsync(
        string name, ProductRelease release, Cluster cluster, Terminal terminal, CancellationToken cancellationToken)
    {
        MemberListing servers;
        try
        {
            servers = await ListServersAsync(cluster, terminal, cancellationToken);
        }
        catch (ApiException forbidden) when (forbidden.Status.Code == 403)
        {
            throw new UserException($"cannot enable {name}; ask an administrator to run this command",
                $"listing the servers failed: {forbidden.Message}");
        }

        if (FeatureSupport.FindProblem(servers, release) is { } problem)
        {
            throw new UserException($"cannot enable {name}: {problem}");
        }
    }

    private static async Task<MemberListing> ListServersAsync(
        Cluster cluster, Terminal terminal, CancellationToken cancellationToken) =>
        AdministrationBodies.ReadResponse<MemberListing>(
            await MemberApi.SendAsync(cluster, terminal, HttpMethod.Get, "members", null, cancellationToken));

    /// <summary>Sets one switch, and returns all of them.</summary>
    private static async Task<ClusterSettings> SetAsync(
        IResourceClient client, string name, string value, CancellationToken cancellationToken)
    {
        var document = new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = new JsonObject { ["name"] = ClusterFeature.Key.Name },
            ["data"] = new JsonObject { [name] = value },
        };

        // An apply creates a missing ConfigMap. With one field manager per feature, it keeps the other keys.
        var query = new WriteQuery($"feature-{name}") { Force = true };
        var stored = await client.PatchAsync(
            ClusterFeature.Key, null, PatchKind.Apply, JsonBytes.Of(document), query, cancellationToken);
        return ClusterSettings.Of(stored.As<ConfigMap>());
    }
}
