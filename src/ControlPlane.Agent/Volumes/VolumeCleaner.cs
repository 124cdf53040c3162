using System.Threading.Channels;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Patches;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Volumes;

/// <summary>
/// Deletes the directories of deleted volumes on this agent's nodes and reports that in their status, which lets the
/// control plane finish the deletion.
/// </summary>
internal sealed class VolumeCleaner
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);

    private readonly IResourceClient _client;
    private readonly IReadOnlySet<string> _nodes;
    private readonly VolumeDirectories? _directories;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Informer _volumes;

    // One pending signal suffices, since each pass reads the whole cache.
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });

    /// <param name="directories">Null if the nodes are simulated.</param>
    public VolumeCleaner(
        IResourceClient client, IReadOnlySet<string> nodes, VolumeDirectories? directories, TimeProvider time,
        Random random, ILogger logger)
    {
        _time = time;
        _logger = logger;
        _client = client;
        _nodes = nodes;
        _directories = directories;
        var fieldSelector = PersistentVolume.NodeField + (nodes.Count == 1 ? $"={nodes.First()}" : "!=");
        _volumes = new(
            _client, PersistentVolume.Resource, new(FieldSelector: fieldSelector), indexes: [], time: time,
            chance: random);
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
            // Shutting down. Pending deletions are handled after the restart.
        }

        await watching;
    }

    /// <returns>False if any deletion must be retried.</returns>
    private async Task<bool> RemoveDeletedAsync(CancellationToken cancellationToken)
    {
        var isDone = true;
        foreach (var item in _volumes.Cache.All())
        {
            try
            {
                var volume = item.As<PersistentVolume>();
                if (!IsToBeRemoved(volume)) continue;
                _directories?.Remove(volume);
                await _client.PatchAsync(item.Key, "status", PatchKind.Merge,
                    """{"status":{"reason":"FolderRemoved"}}"""u8.ToArray(), WriteQuery.Default, cancellationToken);
            }
            catch (ApiException rejection) when (rejection.IsNotFound)
            {
                // The volume is already deleted.
                continue;
            }
            catch (Exception exception)
                when (exception is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
            {
                isDone = false;
                _logger.LogWarning("volume {Volume}: {Reason}; retrying in {Seconds} s",
                    item.Name, exception.Message, RetryInterval.TotalSeconds);
            }
        }

        return isDone;
    }

    // Never delete the data of a bound volume, or of one whose reclaim policy is not Delete.
    private bool IsToBeRemoved(PersistentVolume volume) =>
        volume.Metadata.IsBeingDeleted && volume.LocalNode is { } node && _nodes.Contains(node)
            && volume.Status.Phase != "Bound" && volume.Status.Reason != PersistentVolume.DirectoryRemoved
            && volume.Spec.PersistentVolumeReclaimPolicy == "Delete";
}
