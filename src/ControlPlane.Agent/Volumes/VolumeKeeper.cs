using System.Threading.Channels;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Patches;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Volumes;

/// <summary>Removes the folders of deleted volumes of this agent's nodes and says so in their status; the control plane
/// then lets the volumes go.</summary>
internal sealed class VolumeKeeper
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);

    private readonly IResourceClient _client;
    private readonly IReadOnlySet<string> _nodes;
    private readonly VolumeFolders? _folders;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Informer _volumes;

    // One signal is enough: a look takes in everything.
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });

    /// <param name="folders">Null: the nodes are simulated and have none.</param>
    public VolumeKeeper(IResourceClient client, IReadOnlySet<string> nodes, VolumeFolders? folders, TimeProvider time,
        Random chance, ILogger logger)
    {
        _time = time;
        _logger = logger;
        _client = client;
        _nodes = nodes;
        _folders = folders;
        var ours = PersistentVolume.NodeField + (nodes.Count == 1 ? $"={nodes.First()}" : "!=");
        _volumes = new(
            _client, PersistentVolume.Resource, new(FieldSelector: ours), indexes: [], time: time,
            chance: chance);
        _volumes.OnChange(_ => _changes.Writer.TryWrite(true));
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var watching = _volumes.RunAsync(cancellationToken);
        try
        {
            while (await _changes.Reader.WaitToReadAsync(cancellationToken))
            {
                _changes.Reader.TryRead(out _);
                if (await RemoveDeletedAsync(cancellationToken)) continue;
                await Task.Delay(RetryInterval, _time, cancellationToken);
                _changes.Writer.TryWrite(true);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The agent stops; the next one looks again.
        }

        await watching;
    }

    /// <returns>False when some must be tried again.</returns>
    private async Task<bool> RemoveDeletedAsync(CancellationToken cancellationToken)
    {
        var isDone = true;
        foreach (var item in _volumes.Cache.All())
        {
            try
            {
                var volume = item.As<PersistentVolume>();
                if (!IsToBeRemoved(volume)) continue;
                _folders?.Remove(volume);
                await _client.PatchAsync(item.Key, "status", PatchKind.Merge,
                    """{"status":{"reason":"FolderRemoved"}}"""u8.ToArray(), WriteQuery.Default, cancellationToken);
            }
            catch (ApiException refusal) when (refusal.IsNotFound)
            {
                // Let go meanwhile.
                continue;
            }
            catch (Exception exception)
                when (exception is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
            {
                isDone = false;
                _logger.LogWarning("volume {Volume}: {Reason}; trying again in {Seconds} s",
                    item.Name, exception.Message, RetryInterval.TotalSeconds);
            }
        }

        return isDone;
    }

    // Never the data of a claim that is there, nor what an administrator wants to keep.
    private bool IsToBeRemoved(PersistentVolume volume) =>
        volume.Metadata.IsBeingDeleted && volume.FolderNode is { } node && _nodes.Contains(node)
            && volume.Status.Phase != "Bound" && volume.Status.Reason != PersistentVolume.FolderRemoved
            && volume.Spec.PersistentVolumeReclaimPolicy == "Delete";
}
