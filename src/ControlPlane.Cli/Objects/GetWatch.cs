using System.Text.Json.Nodes;
using ControlPlane.Api.Selectors;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Objects;

/// <summary>
/// The list-and-watch loop of <c>get -w</c> and <c>watch</c>. Survives lost connections and leader changes.
/// </summary>
internal static class GetWatch
{
    /// <summary>Runs <c>get -w</c>.</summary>
    public static async Task<int> RunAsync(Cluster cluster,
        ResourceArgument argument, ListQuery query, string format, Terminal terminal,
        CancellationToken cancellationToken)
    {
        var resource = argument.Resource;
        query = Narrow(cluster, argument, query);
        if (format is "" or "wide")
        {
            var table = new TablePrinter(
                terminal.Out, format == "wide", query.Namespace is null && resource.IsNamespaced);
            await TablesAsync(cluster, resource, query, (_, rows) => table.Print(rows), terminal, cancellationToken);
        }
        else
        {
            await ObjectsAsync(cluster, resource,
                query, (type, item) => GetCommand.PrintObject(item, format, terminal), terminal, cancellationToken);
        }

        return ExitCode.Success;
    }

    /// <summary>Restricts the query to one object if a name was given.</summary>
    public static ListQuery Narrow(Cluster cluster, ResourceArgument argument, ListQuery query) =>
        argument.Names.Count == 0
        ? query
        : query with
        {
            Namespace = argument.Resource.IsNamespaced ? cluster.Namespace : null,
            FieldSelector = FieldSelector.ForName(argument.Names[0]),
        };

    /// <summary>Streams server-formatted tables for the list and then for each event.</summary>
    /// <param name="print">Called with <c>LIST</c> or the event type, and a Table.</param>
    public static Task TablesAsync(Cluster cluster, ResourceDescriptor resource,
        ListQuery query, Action<string, JsonObject> print, Terminal terminal, CancellationToken cancellationToken)
    {
        var stream = CommandWatch.Create(terminal, isFirstRequest: true);
        return stream.RunAsync(async () =>
        {
            var list = (JsonObject)JsonNode.Parse(await cluster.Connection.FetchAsync(
                HttpMethod.Get, GetCommand.PathOf(resource, query, null, null),
                    accept: GetCommand.TableAccept, cancellationToken: cancellationToken))!;
            print("LIST", list);
            return RevisionOf(list["metadata"]);
        }, async revision =>
        {
            await foreach (var (type, shown) in cluster.Connection.WatchAsync(
                WatchPath(resource, query, revision), GetCommand.TableAccept, cancellationToken))
            {
                if (type != "BOOKMARK") print(type, shown);
                var at = RevisionOf(shown["rows"]?[0]?["object"]?["metadata"]);
                if (at == 0) at = RevisionOf(shown["metadata"]);
                if (at > 0) stream.Advance(at);
            }
        }, cancellationToken);
    }

    /// <summary>Streams whole objects for the list and then for each event.</summary>
    public static Task ObjectsAsync(Cluster cluster, ResourceDescriptor resource, ListQuery query,
        Action<WatchEventType, ResourceObject> print, Terminal terminal, CancellationToken cancellationToken) =>
        CommandWatch.Create(terminal, isFirstRequest: true).RunAsync(cluster.Client, resource, query, list =>
        {
            foreach (var item in list.Items) print(WatchEventType.Added, item);
        }, print, cancellationToken);

    private static string WatchPath(ResourceDescriptor resource, ListQuery query, long revision) =>
        resource.Path(query.Namespace) + QueryString.Of(
        ("watch", "1"), ("allowWatchBookmarks", "true"), ("resourceVersion", revision.ToString()),
            ("labelSelector", query.LabelSelector), ("fieldSelector", query.FieldSelector));

    private static long RevisionOf(JsonNode? metadata) =>
        long.TryParse(metadata?["resourceVersion"]?.ToString(), out var revision) ? revision : 0;
}
