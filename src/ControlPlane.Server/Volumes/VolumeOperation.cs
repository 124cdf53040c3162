using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Platform;
using ControlPlane.Replica;

namespace ControlPlane.Server.Volumes;

/// <summary>One running backup, restore or move. Writes its progress and its result to the object's status.</summary>
internal sealed class VolumeOperation(
    ResourceObject item, IResourceClient client, TimeProvider time, CancellationToken stop)
{
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(2);

    public static ResourceDescriptor Backups => VolumeBackup.Resource;

    public static ResourceDescriptor Restores => VolumeRestore.Resource;

    public static ResourceDescriptor Moves => VolumeMove.Resource;

    public ResourceObject Item => item;

    public string Namespace => item.Namespace!;

    public TimeProvider Time => time;

    public CancellationToken Stop => stop;

    public VolumeObjects Objects { get; } = new(client, stop);

    /// <summary>What it is doing or waiting for.</summary>
    public string? Step { get; set; }

    public TransferReport Progress { get; set; } = new(0, 0);

    public static bool HasEnded(ResourceObject item) => (item.Resource.Plural switch
    {
        "volumebackups" => item.As<VolumeBackup>().Status,
        "volumerestores" => item.As<VolumeRestore>().Status,
        _ => item.As<VolumeMove>().Status,
    }).CompletionTime is not null;

    /// <summary>Throws only if no result was recorded, in which case the operation must be run again.</summary>
    /// <param name="work">Returns the fields to add to the status.</param>
    /// <returns>The error that was recorded, or null.</returns>
    public async Task<string?> RunAsync(Func<Task<JsonObject>> work)
    {
        // The cache may not show yet that it has ended.
        var current = await client.GetAsync(item.Key, stop);
        if (current.Uid != item.Uid || HasEnded(current)) return null;
        var running = work();
        for ((string?, TransferReport?) reported = default; !running.IsCompleted && !stop.IsCancellationRequested;)
        {
            if (reported != (Step, Progress))
            {
                reported = (Step, Progress);

                // A lost report must not interrupt the copy.
                await WriteAsync("Running", new() { ["message"] = Step })
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await Task.WhenAny(running, Task.Delay(ReportInterval, time, stop));
        }

        var (phase, result) = ("Failed", new JsonObject());
        try
        {
            (result, phase) = (await running, "Succeeded");
        }
        catch (Exception failure) when (failure is not (StoreUnavailableException or ApiException { Status.Code: 503 }))
        {
            stop.ThrowIfCancellationRequested();
            result["message"] = Excerpt.Of(failure.Message, 1000);
        }

        result.TryAdd("message", null);
        result["completionTime"] = Timestamps.Format(time.GetUtcNow());
        await WriteAsync(phase, result);
        return result.TextOrNull("message");
    }

    private async Task WriteAsync(string phase, JsonObject status)
    {
        status["phase"] = phase;
        (status["copiedBytes"], status["totalBytes"]) = (Progress.DoneBytes, Progress.TotalBytes);

        // With the version as a precondition, a deposed leader cannot overwrite its successor's result.
        var current = await client.GetAsync(item.Key, stop);
        if (current.Uid != item.Uid || HasEnded(current)) return;
        var patch = new JsonObject { ["status"] = status };
        patch.Metadata()["resourceVersion"] = $"{current.ResourceVersion}";
        await client.PatchAsync(item.Key, "status", PatchKind.Merge, JsonBytes.Of(patch), WriteQuery.Default, stop);
    }
}
