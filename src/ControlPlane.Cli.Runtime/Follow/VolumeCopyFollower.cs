using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>Waits while the leader copies a volume, and prints the progress and the result.</summary>
internal static class VolumeCopyFollower
{
    /// <summary>Creates a backup, restore or move, and shows its progress until it ends.</summary>
    /// <param name="name">Null for the claim's, with a random suffix.</param>
    public static Task CopyAsync(Cluster cluster, ResourceDescriptor kind, JsonObject spec, string? name,
        Terminal terminal, CancellationToken stop) =>
        CopyAsync(cluster.Client, cluster.Namespace, kind, spec, name, terminal, stop);

    public static async Task CopyAsync(IResourceClient client, string @namespace, ResourceDescriptor kind,
        JsonObject spec, string? name, Terminal terminal, CancellationToken stop)
    {
        var document = new JsonObject { ["apiVersion"] = kind.Kind.ApiVersion, ["kind"] = kind.Kind.Kind };
        document["spec"] = spec;
        if (name is not null) document.Metadata()["name"] = name;
        else document.Metadata()["generateName"] = $"{spec.Text("claim")}-";
        var created = await client.CreateAsync(kind, @namespace, JsonBytes.Of(document), WriteQuery.Default, stop);
        terminal.Out.WriteLine($"{ObjectLabel.Of(created)} created");
        await FollowAsync(client, created, terminal, stop);
    }

    private static async Task FollowAsync(
        IResourceClient client, ResourceObject created, Terminal terminal, CancellationToken stop)
    {
        var watch = CommandWatch.Create(terminal);
        var step = "";
        var bytes = (Done: 0L, Total: 0L);
        JsonObject? status = null;
        watch.Revision = created.ResourceVersion;
        var result = await ProgressIndicator.ShowAsync(terminal, created.Name, WatchAsync(), bytes: () => bytes);
        var message = result.Text("message");
        if (result.Text("phase") == VolumeCopyPhase.Failed) throw new UserException(message);
        var file = result.TextOrNull("file");
        var node = result.TextOrNull("node");
        var source = node is null || file is null ? "" : $" from {file}";
        var destination = node is null ? file : $"node {node}";
        terminal.Out.WriteLine($"copied {ByteSize.Format(bytes.Done)}{source} to {destination}");
        var isIncomplete = result.Items("conditions").Any(one => one.Text("reason") == BackupOutcome.FilesChanged);
        if (isIncomplete) throw new UserException($"the backup is stored, but {message}");
        if (message != "") terminal.Error.WriteLine($"warning: {message}");

        async Task<JsonObject?> WatchAsync()
        {
            var query = new ListQuery(created.Namespace, FieldSelector: $"metadata.name={created.Name}");
            await watch.RunAsync(client, created.Resource, query, list => Report(list.Items.SingleOrDefault()),
                (type, item) => Report(type == WatchEventType.Deleted ? null : item), stop);
            return status;
        }

        void Report(ResourceObject? item)
        {
            if (item is null) throw new UserException($"{ObjectLabel.Of(created)} was deleted");
            status = item.ToDocument().Object("status");
            bytes = (status.Number("copiedBytes") ?? 0, status.Number("totalBytes") ?? 0);
            if (status.At("completionTime") is not null) watch.Stop();
            else if (status.Text("message") is [_, ..] next && next != step)
            {
                step = next;
                // On a terminal, replace the progress line.
                if (terminal.IsErrorInteractive) terminal.Error.WriteLine($"\r\e[K{step}");
                else terminal.Error.WriteLine(step);
            }
        }
    }
}
