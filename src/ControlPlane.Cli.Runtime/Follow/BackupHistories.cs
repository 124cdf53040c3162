using System.Text.Json;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>Asks a server what the backup storage has.</summary>
internal static class BackupHistories
{
    /// <param name="namespace">Null for all.</param>
    public static async Task<BackupHistoryList> ListAsync(Cluster cluster, string? @namespace, CancellationToken stop)
    {
        var path = BackupHistoryList.Path + QueryString.Of(("namespace", @namespace));
        var body = await cluster.Connection.FetchAsync(HttpMethod.Get, path, cancellationToken: stop);
        return JsonSerializer.Deserialize(body, BackupHistoryJson.Default.BackupHistoryList)!;
    }

    /// <param name="namespace">Null for any.</param>
    public static Task EraseAsync(Cluster cluster, string? @namespace, string id, CancellationToken stop)
    {
        var path = BackupHistoryList.Path + QueryString.Of(("namespace", @namespace), ("id", id));
        return cluster.Connection.FetchAsync(HttpMethod.Delete, path, cancellationToken: stop);
    }

    /// <param name="given">The value of <c>--history</c>: <c>[NAMESPACE/]ID</c>.</param>
    /// <returns>The history, and the namespace through which it is read, or null for the caller's.</returns>
    public static async Task<(BackupHistory History, string? Namespace)> FindAsync(
        Cluster cluster, string given, CancellationToken stop)
    {
        var parts = given.Split('/', 2);
        var other = parts is [[_, ..] name, _] ? name : null;
        var list = await ListAsync(cluster, other ?? cluster.Namespace, stop);
        var history = list.Items.FirstOrDefault(one => one.Id == parts[^1]) ?? throw new InputException(
            $"--history: namespace {other ?? cluster.Namespace} may read no history \"{parts[^1]}\"; see `controlplane "
            + "backup histories`. One of a deleted namespace needs `controlplane backup grant`");
        return (history, other);
    }
}
