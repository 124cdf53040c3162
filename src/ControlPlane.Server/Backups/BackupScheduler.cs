using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Backups;

/// <summary>
/// Takes backups during one term of a leader. The outcome is recorded in a ConfigMap, for monitoring and so that the
/// next leader continues the schedule.
/// </summary>
internal sealed class BackupScheduler(BackupSettings settings, BackupSources sources, Guid cluster,
    IResourceClient client, TimeProvider time, ILogger logger) : IController
{
    public static readonly ResourceKey StatusKey = new(ConfigMap.Resource, "kube-system", "controlplane-backup");
    public static readonly TimeSpan RetryInterval = TimeSpan.FromMinutes(5);

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    // Also held here, because a full store rejects the status, and that must neither stop nor repeat backups.
    private JsonObject? _status;
    private bool _isRecorded;
    private DateTimeOffset? _failedAt;

    public string Name => "backups";

    // A change of any of these makes the last backup irrelevant.
    private string Target => field ??= $"cluster {cluster} to {settings.Location} for "
        + string.Join(',', settings.Recipients.Select(AgeKeys.FormatPublic));

    public async Task RunAsync(CancellationToken stop)
    {
        while (true)
        {
            await CheckAsync(stop);
            await Task.Delay(CheckInterval, time, stop);
        }
    }

    /// <summary>Takes a backup if one is due.</summary>
    public async Task CheckAsync(CancellationToken stop)
    {
        if ((_status ??= await ReadStatusAsync(stop)) is not { } status) return;
        await RecordAsync(status, stop);
        var now = time.GetUtcNow();
        if (!IsDue(status, now)) return;
        string? error;
        try
        {
            (var name, error) = await new BackupWriter(settings, sources, time, logger).WriteAsync(cluster, stop);
            status["lastSuccessTime"] = Timestamps.Format(time.GetUtcNow());
            status["lastName"] = name;
            status["lastTarget"] = Target;
            _failedAt = null;
        }
        catch (Exception failure)
        {
            // Whatever the storage throws must not stop the server.
            stop.ThrowIfCancellationRequested();
            error = $"cannot write a backup to {settings.Location}: {failure.Message}";
            _failedAt = time.GetUtcNow();
        }

        if (error is null) status.Remove("lastError");
        else
        {
            logger.LogError("{Error}", error);
            status["lastError"] = Excerpt.Of(error, 1000);
        }

        _isRecorded = false;
        await RecordAsync(status, stop);
    }

    // A last time in the future comes from a wrong clock, and must not suspend backups.
    private bool IsDue(JsonObject status, DateTimeOffset now) => _failedAt is { } failed
        ? (now - failed).Duration() >= RetryInterval || now >= settings.NextAfter(failed)
        : status.Text("lastTarget") != Target || !status.TryGetTime(out var last, "lastSuccessTime")
            || last > now + RetryInterval || now >= settings.NextAfter(last);

    private async Task<JsonObject?> ReadStatusAsync(CancellationToken stop)
    {
        try
        {
            return (await client.GetAsync(StatusKey, stop)).ToDocument().ObjectOrNew("data");
        }
        catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
        {
            return failure is ApiException { IsNotFound: true } ? [] : null;
        }
    }

    private async Task RecordAsync(JsonObject status, CancellationToken stop)
    {
        if (_isRecorded) return;
        status["intervalSeconds"] = $"{(long)settings.LongestInterval(time.GetUtcNow()).TotalSeconds}";
        var document = new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = new JsonObject { ["name"] = StatusKey.Name },
            ["data"] = status.DeepClone(),
        };
        try
        {
            var query = new WriteQuery(StatusKey.Name) { Force = true };
            await client.PatchAsync(StatusKey, null, PatchKind.Apply, JsonBytes.Of(document), query, stop);
            _isRecorded = true;
        }
        catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
        {
            logger.LogDebug("cannot record the backup status yet: {Reason}", failure.Message);
        }
    }
}
