using System.Collections.Concurrent;
using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Wire;

namespace ControlPlane.Backups.Volumes;

/// <summary>Runs a session with the agent of a node.</summary>
internal delegate Task AgentSession(
    string node, SessionRequest request, Func<WebSocket, Task> use, CancellationToken stop);

/// <summary>A <see cref="KeptVolume"/>, and the node that has it.</summary>
internal sealed record KeptCopy(string Node, KeptVolume Volume)
{
    /// <summary>As <see cref="ClaimBackups.DirectoryOf"/>, so that one grant covers backups and kept volumes.</summary>
    public string Directory => $"{Volume.Namespace}.{Volume.NamespaceUid}";

    public BackupHistory Describe() =>
        new(Volume.Id, Volume.Namespace, Volume.NamespaceUid, Volume.Claim, Volume.RemovedAt, Volume.RemovedAt)
        {
            BackupCount = 1,
            Version = DatabaseClaimName.Parse(Volume.Claim)?.Version,
            KeptOn = Node,
        };
}

/// <summary>Finds the kept volumes by asking the agents, which have their only record (ADR 262).</summary>
internal sealed class KeptCatalog(IResourceClient client, AgentSession connect, CancellationToken stop)
{
    private const int ConcurrentSessionsMax = 32;

    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(10);

    /// <param name="team">Selects those that it may read. Null for all.</param>
    /// <returns>The copies, oldest first, and the nodes that have not responded.</returns>
    public async Task<(List<KeptCopy> Copies, List<string> SilentNodes)> ListAsync(Namespace? team)
    {
        var readable = team is null ? null : await BackupCatalog.DirectoriesOfAsync(client, team, stop);
        var nodes = (await client.ListAsync<Node>(ListQuery.All, stop)).Where(
            node => KeptVolume.IsSupportedBy(node) && node.Metadata.Labels?.ContainsKey(Node.SimulatedLabel) != true);
        var copies = new ConcurrentBag<KeptCopy>();
        var silent = new ConcurrentBag<string>();
        var options = new ParallelOptions { MaxDegreeOfParallelism = ConcurrentSessionsMax, CancellationToken = stop };
        await Parallel.ForEachAsync(nodes, options, async (node, _) =>
        {
            var name = node.Metadata.Name;
            var volumes = node.IsReady ? await ListOnAsync(name) : null;
            if (volumes is null) silent.Add(name);
            foreach (var volume in volumes ?? []) copies.Add(new KeptCopy(name, volume));
        });
        var visible = copies.Where(copy => readable?.Contains(copy.Directory) != false);
        return ([.. visible.OrderBy(copy => copy.Volume.RemovedAt)], [.. silent.Order(StringComparer.Ordinal)]);
    }

    /// <summary>Erases a kept volume. A grant does not suffice for that.</summary>
    /// <param name="team">The namespace that had it, or null for any.</param>
    public async Task EraseAsync(Namespace? team, string id)
    {
        var (copies, _) = await ListAsync(team);
        var copy = copies.Find(one => one.Volume.Id == id);
        if (copy is null || (team is not null && copy.Directory != ClaimBackups.DirectoryOf(team)))
        {
            throw ApiErrors.BadRequest($"id: no running node keeps a volume {Excerpt.Of(id, 40)} of this namespace; "
                + "see `controlplane backup histories`");
        }

        try
        {
            await RunAsync(copy.Node, KeptVolume.Erase, id, Stream.Null, stop);
        }
        catch (Exception failure) when (failure is TransferException or WebSocketException)
        {
            throw ApiErrors.ServiceUnavailable($"node {copy.Node} has not erased {id}: {failure.Message}");
        }
    }

    private async Task<List<KeptVolume>?> ListOnAsync(string node)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(ListTimeout);
        using var content = new MemoryStream();
        try
        {
            await RunAsync(node, KeptVolume.List, "", content, timeout.Token);
            return JsonSerializer.Deserialize(content.ToArray(), BackupHistoryJson.Default.ListKeptVolume);
        }
        catch (Exception failure) when (
            failure is ApiException or IOException or WebSocketException or OperationCanceledException or JsonException)
        {
            stop.ThrowIfCancellationRequested();
            return null;
        }
    }

    private Task RunAsync(string node, string operation, string id, Stream output, CancellationToken cancellation)
    {
        var request = new SessionRequest
        {
            Namespace = "",
            Pod = "",
            PodUid = "",
            Volume = id,
            VolumeOperation = operation,
        };
        return connect(node, request,
            socket => new TransferSocket(socket).ReceiveResultAsync(output, _ => { }, cancellation), cancellation);
    }
}
