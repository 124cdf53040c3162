using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Rules;
using ControlPlane.Replica;

namespace ControlPlane.Backups.Volumes;

/// <summary>One running backup, restore or move. Writes its progress and its result to the object's status.</summary>
internal sealed class VolumeOperation(
    ResourceObject item, IResourceClient client, TimeProvider time, CancellationToken stop)
{
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(2);

    public ResourceObject Item => item;

    public string Namespace => item.Namespace!;

    public IResourceClient Client => client;

    public TimeProvider Time => time;

    public CancellationToken Stop => stop;

    public VolumeObjects Objects { get; } = new(client, stop);

    /// <summary>What it is doing or waiting for.</summary>
    public string? Step { get; set; }

    public TransferReport Progress { get; set; } = new(0, 0);

    /// <summary>A backup's <see cref="BackupOutcome"/>, once that is known.</summary>
    public string? Reason { get; set; }

    /// <summary>Called once for each status write that is rejected, which is then retried.</summary>
    public Action<string>? OnRejected { get; init; }

    /// <summary>Receives the errors that <see cref="MessageOf"/> withholds.</summary>
    public Action<Exception>? OnStorageError { get; init; }

    /// <summary>Returns the typed view of a VolumeBackup, VolumeRestore or VolumeMove.</summary>
    public static IResource RecordOf(ResourceObject item)
    {
        if (item.Resource.Kind == VolumeBackup.Resource.Kind) return item.As<VolumeBackup>();
        if (item.Resource.Kind == VolumeRestore.Resource.Kind) return item.As<VolumeRestore>();
        return item.As<VolumeMove>();
    }

    public static bool HasEnded(ResourceObject item) => StatusOf(item).CompletionTime is not null;

    /// <summary>Throws only if no result was recorded, in which case the operation must be run again.</summary>
    /// <param name="work">Returns the fields to add to the status.</param>
    /// <param name="prune">Gets a backup's file once the status names it, and returns a problem or null.</param>
    /// <returns>The error that was recorded, or null.</returns>
    public async Task<string?> RunAsync(Func<Task<JsonObject>> work, Func<string, Task<string?>> prune)
    {
        // The cache may not show yet that it has ended.
        var current = await client.GetAsync(item.Key, stop);
        if (current.Uid != item.Uid || HasEnded(current)) return null;
        var phase = VolumeCopyPhase.Succeeded;
        var result = new JsonObject();
        if (RecordOf(current) is VolumeBackup { Status: { Phase: VolumeCopyPhase.Succeeded, File: not null } stored })
        {
            // The previous leader has stored the file, so only the pruning is left.
            result["file"] = stored.File;
            result["message"] = stored.Message;
            Reason = BackupOutcome.Of(stored);
            Progress = new(stored.CopiedBytes ?? 0, stored.TotalBytes ?? 0);
        }
        else
        {
            // No pod is stopped for an operation that could not record its end.
            if (!await PersistAsync(VolumeCopyPhase.Running, [])) return null;
            (phase, result) = await CopyAsync(work);
        }

        result.TryAdd("message", null);
        if (RecordOf(current) is VolumeBackup && result.TextOrNull("file") is { } file)
        {
            // Older backups are deleted only once the status names the new file.
            if (!await PersistAsync(phase, result)) return null;
            if (await PruneAsync(prune, file) is { } problem)
            {
                result["message"] = result.TextOrNull("message") is { } first ? $"{first}; also, {problem}" : problem;
            }
        }

        result["completionTime"] = Timestamps.Format(time.GetUtcNow());
        await PersistAsync(phase, result);
        return result.TextOrNull("message");
    }

    /// <summary>Returns what the namespace's users may read about a failure.</summary>
    private string MessageOf(Exception failure)
    {
        // The storage's errors name the administrator's bucket, endpoint, account or directory.
        var isOfStorage = failure is IOException or UnauthorizedAccessException && RecordOf(item) is not VolumeMove;
        if (!isOfStorage) return Excerpt.Of(failure.Message, 1000);
        OnStorageError?.Invoke(failure);
        return "the backup storage failed, or rejected the request; an administrator finds why in the leader's log";
    }

    private static VolumeCopyStatus StatusOf(ResourceObject item) => RecordOf(item) switch
    {
        VolumeBackup backup => backup.Status,
        VolumeRestore restore => restore.Status,
        VolumeMove move => move.Status,
        _ => throw new InvariantViolationException($"{item.Key} is not a volume copy"),
    };

    private async Task<string?> PruneAsync(Func<string, Task<string?>> prune, string file)
    {
        try
        {
            return await prune(file);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return $"cannot delete old backups: {MessageOf(failure)}";
        }
    }

    private async Task<(string Phase, JsonObject Result)> CopyAsync(Func<Task<JsonObject>> work)
    {
        var running = work();
        for ((string?, TransferReport?) reported = default; !running.IsCompleted && !stop.IsCancellationRequested;)
        {
            if (reported != (Step, Progress))
            {
                reported = (Step, Progress);

                // A lost report must not interrupt the copy.
                Task report = WriteAsync(VolumeCopyPhase.Running, new() { ["message"] = Step });
                await report.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await Task.WhenAny(running, Task.Delay(ReportInterval, time, stop));
        }

        try
        {
            return (VolumeCopyPhase.Succeeded, await running);
        }
        catch (Exception failure) when (failure is not (StoreUnavailableException or ApiException { Status.Code: 503 }))
        {
            // An outage of the store and a cancellation are not results. After an outage, the operation is run again.
            stop.ThrowIfCancellationRequested();
            Reason = failure is VolumeCopyException known && RecordOf(item) is VolumeBackup ? known.Reason : null;
            return (VolumeCopyPhase.Failed, new() { ["message"] = MessageOf(failure) });
        }
    }

    // Retries only the write. Repeating the work would fill the storage with copies that displace older backups.
    private async Task<bool> PersistAsync(string phase, JsonObject status)
    {
        var isReported = false;
        return await Poll.UntilAsync(
            TryAsync, isWritten => isWritten is not null, ReportInterval, Timeout.InfiniteTimeSpan, time, stop) == true;

        async Task<bool?> TryAsync()
        {
            try
            {
                return await WriteAsync(phase, status);
            }
            catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
            {
                if (isReported || failure is ApiException { IsConflict: true } or ApiException { IsNotFound: true })
                {
                    return null;
                }

                isReported = true;
                OnRejected?.Invoke($"waiting until its status can be updated: {failure.Message}");
                return null;
            }
        }
    }

    // Returns false if the object was replaced, or another leader has recorded a result.
    private async Task<bool> WriteAsync(string phase, JsonObject status)
    {
        status["phase"] = phase;
        status["copiedBytes"] = Progress.DoneBytes;
        status["totalBytes"] = Progress.TotalBytes;
        if (Reason is not null && phase != VolumeCopyPhase.Running)
        {
            var outcome = ReadyConditions.Of(BackupOutcome.Condition, Reason == BackupOutcome.Stored, Reason, "");
            outcome["lastTransitionTime"] = Timestamps.Format(time.GetUtcNow());
            status["conditions"] = new JsonArray(outcome);
        }

        // With the version as a precondition, a deposed leader cannot overwrite its successor's result.
        var current = await client.GetAsync(item.Key, stop);
        if (current.Uid != item.Uid || HasEnded(current)) return false;
        var patch = new JsonObject { ["status"] = status.DeepClone() };
        patch.Metadata()["resourceVersion"] = $"{current.ResourceVersion}";
        await client.MergePatchAsync(item.Key, patch, stop, subresource: "status");
        return true;
    }
}
