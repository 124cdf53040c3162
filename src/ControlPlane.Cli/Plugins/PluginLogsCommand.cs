using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Cli.Runtime;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary><c>controlplane plugin logs</c>.</summary>
internal static class PluginLogsCommand
{
    public static CommandWithExamples Create(Terminal terminal)
    {
        var name = PluginLookup.NameArgument();
        var follow = new Option<bool>("--follow", "-f") { Description = "Stream new output" };
        var tail = new Option<int?>("--tail") { Description = "Show only the last N lines", HelpName = "N" };
        var command = new CommandWithExamples(
            "logs", "Print the output of a plug-in, including that of earlier starts and leaders.", """
            controlplane plugin logs website
            controlplane plugin logs -f website --tail 20
            """) { name, follow, tail };
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            if (parsed.GetValue(tail) is < 0 and var invalid)
            {
                throw new InputException($"--tail: {invalid} is invalid; must be 0 or more");
            }

            using var cluster = options.Connect(parsed, terminal);
            var (archive, _) = await PluginLookup.GetAsync(cluster, parsed.GetValue(name)!, cancellationToken);
            var found = await cluster.Client.ListAsync(
                Secret.Resource, PluginLogSegment.QueryFor(archive.Name), cancellationToken);
            var segments = PluginLogSegment.In(found.Items);
            var lines = string.Concat(segments.Select(segment => segment.Text)).Split('\n')[..^1];
            var isJson = json.IsWanted(parsed);
            WriteLines(terminal, isJson, lines.TakeLast(parsed.GetValue(tail) ?? lines.Length));
            if (parsed.GetValue(follow))
            {
                await FollowAsync(
                    cluster.Client, archive.Name, segments.LastOrDefault(), terminal, isJson, cancellationToken);
            }
            else if (lines.Length == 0)
            {
                terminal.Error.WriteLine("no output is stored: the plug-in has not started");
            }

            return ExitCode.Success;
        });
        return command;
    }

    // Escaped, unlike a container's log: a plug-in's errors quote the objects of every namespace.
    private static void WriteLines(Terminal terminal, bool isJson, IEnumerable<string> lines)
    {
        foreach (var line in lines)
        {
            if (isJson) terminal.Out.WriteJsonLine(new JsonObject { ["text"] = line });
            else terminal.Out.WriteLine(line);
        }

        terminal.Out.Flush();
    }

    // Follows across restarts and changes of leader, until the plug-in is removed.
    private static async Task FollowAsync(
        IResourceClient client, string plugin, PluginLogSegment? printed, Terminal terminal, bool isJson,
        CancellationToken cancellationToken)
    {
        var query = PluginLogSegment.QueryFor(plugin);
        var stream = CommandWatch.Create(terminal);
        await stream.RunAsync(async () =>
        {
            var found = await client.ListAsync(Secret.Resource, query, cancellationToken);
            PluginLogSegment.In(found.Items).ForEach(Print);
            if (await PluginArchive.FindHeadAsync(client, plugin, cancellationToken) is null) stream.Stop();
            return found.Revision;
        }, from => stream.DeliverAsync(client.WatchAsync(Secret.Resource, query, from, cancellationToken),
            (type, item) =>
            {
                // List again, to find out whether the plug-in is gone.
                if (type == WatchEventType.Deleted) stream.Revision = null;
                else if (PluginLogSegment.Of(item) is { } segment) Print(segment);
            }), cancellationToken);
        terminal.Error.WriteLine($"{plugin} was removed");

        void Print(PluginLogSegment segment)
        {
            var skipped = segment.Sequence == printed?.Sequence ? printed.Text.Length : 0;
            if (segment.Sequence < printed?.Sequence || segment.Text.Length <= skipped) return;
            WriteLines(terminal, isJson, segment.Text[skipped..].Split('\n')[..^1]);
            printed = segment;
        }
    }
}
