using System.Text.Json;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Client.Http;
using ControlPlane.Platform;

namespace ControlPlane.Cli.Follow;

/// <summary>Asks a server what the backup storage has.</summary>
internal static class BackupHistories
{
    /// <param name="namespace">Null for all.</param>
    /// <exception cref="UserException">The server is of a release before 0.7.</exception>
    public static async Task<BackupHistoryList> ListAsync(Cluster cluster, string? @namespace, CancellationToken stop)
    {
        try
        {
            return await FetchAsync(cluster, @namespace, null, stop);
        }
        catch (ApiException missing) when (missing.IsNotFound && !missing.Message.Contains("namespaces"))
        {
            throw new UserException("the server cannot list the backup storage; upgrade it");
        }
    }

    /// <summary>Returns false if the leader may be of a release before 0.7, or the caller may not list.</summary>
    public static async Task<bool> AreRestoresCheckedAsync(Cluster cluster, CancellationToken stop)
    {
        try
        {
            return (await FetchAsync(cluster, cluster.Namespace, BackupHistoryList.ProbeClaim, stop)).ChecksRestores;
        }
        catch (ApiException)
        {
            return false;
        }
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

    private static async Task<BackupHistoryList> FetchAsync(
        Cluster cluster, string? @namespace, string? claim, CancellationToken stop)
    {
        var path = BackupHistoryList.Path + QueryString.Of(("namespace", @namespace), ("claim", claim));
        var body = await cluster.Connection.FetchAsync(HttpMethod.Get, path, cancellationToken: stop);
        return JsonSerializer.Deserialize(body, BackupHistoryJson.Default.BackupHistoryList)!;
    }
}
