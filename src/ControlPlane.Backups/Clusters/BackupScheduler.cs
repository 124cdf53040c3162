using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Backups.Storage;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Backups.Clusters;

/// <summary>
/// Takes backups during one term of a leader. The outcome is recorded in a ConfigMap, for monitoring and so that the
/// next leader continues the schedule.
/// </summary>
internal sealed class BackupScheduler(BackupConfiguration configuration, BackupSources sources,
    BackupOwnerRecord owners, BackupDirectories directories, IResourceClient client, TimeProvider time, ILogger logger)
    : IController
{
    public static readonly ResourceKey StatusKey = new(ConfigMap.Resource, "kube-system", "controlplane-backup");
    public static readonly TimeSpan RetryInterval = TimeSpan.FromMinutes(5);

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    // Also held here, because a full store rejects the status, and that must neither stop nor repeat backups.
    private JsonObject _status = [];
    private bool _isRecorded;
    private DateTimeOffset? _failedAt;
    private TimeSpan _retryAt;

    // What follows from one version of the setup.
    private string? _version;
    private BackupSettings? _settings;
    private string _target = "";

    public string Name => "backups";

    public async Task RunAsync(CancellationToken stop)
    {
        while (true)
        {
            await CheckAsync(stop);
            await time.WaitForRoundAsync(CheckInterval, stop);
        }
    }

    /// <summary>Takes a backup if one is due.</summary>
    public async Task CheckAsync(CancellationToken stop)
    {
        try
        {
            var setup = configuration.Setup;
            if (setup.Version != _version) await LoadAsync(setup, stop);
        }
        catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
        {
            logger.LogDebug("cannot read the backup status yet: {Reason}", failure.Message);
            return;
        }

        await RecordAsync(stop);
        if (_settings is not { } settings || !IsDue(settings, time.GetUtcNow())) return;
        SetOutcome(await BackUpAsync(settings, stop), settings.Version);
        await RecordAsync(stop);
    }

    private async Task LoadAsync(BackupSetup setup, CancellationToken stop)
    {
        var stored = await client.FindAsync(StatusKey, stop);
        _status = stored?.ToDocument().Object("data") ?? [];
        _isRecorded = true;
        _failedAt = null;
        _settings = null;
        try
        {
            _settings = configuration.ClusterOf(setup);
            if (_settings is not null) await PrepareAsync(_settings, setup, stop);
            else if (stored is not null) await ReportNoSettingsAsync(setup, stop);
        }
        catch (InputException invalid)
        {
            SetOutcome($"the Secret {BackupSetup.Key.Name} is invalid: {invalid.Message}", setup.Version);
        }

        _version = setup.Version;
    }

    private async Task PrepareAsync(BackupSettings settings, BackupSetup setup, CancellationToken stop)
    {
        if (setup.IsEnabled && configuration.HasFlags)
        {
            logger.LogWarning("`controlplane backup setup` overrides this server's backup flags; remove them");
        }

        // A change of any of these makes the last backup irrelevant.
        var owner = await owners.GetAsync(client, stop);
        var recipients = string.Join(',', settings.Recipients.Select(AgeKeys.FormatPublic));
        var volumeKeys = string.Join(',', settings.VolumeKeys.Select(AgeKeys.PublicOf).Select(AgeKeys.FormatPublic));
        _target = $"owner {owner.Id} to {settings.Location} for {recipients} {settings.Version} {volumeKeys}".TrimEnd();
        _isRecorded = false;
    }

    private async Task ReportNoSettingsAsync(BackupSetup setup, CancellationToken stop)
    {
        if (setup[BackupSetup.VolumeKeys] is not null)
        {
            // `backup disable` was run, so monitoring must not report backups as overdue.
            await client.DeleteIfExistsAsync(StatusKey, stop);
            return;
        }

        // The next leader that has settings then starts a backup at once.
        _status.Remove("lastTarget");
        SetOutcome("the leader has no --backup-to, so backups have stopped; run `controlplane backup setup`, which "
            + $"applies to every server, or delete the ConfigMap {StatusKey.Name} to leave them off", version: "");
    }

    // Returns an error or null.
    private async Task<string?> BackUpAsync(BackupSettings settings, CancellationToken stop)
    {
        try
        {
            var owner = await owners.GetAsync(client, stop);
            var directory = await directories.UpdateAsync(settings.Location, client, stop);
            var target = TargetOf(settings);
            var (name, problem) = await new BackupWriter(settings, sources, time, logger).WriteAsync(owner.Id, stop);
            _status["lastSuccessTime"] = Timestamps.Format(time.GetUtcNow());
            _status["lastName"] = name;
            _status["lastTarget"] = target;
            _status.Remove("lastWarning");
            _failedAt = null;
            var fault = BackupDirectories.Describe(directory.Fault, settings.Location);
            if (directory.Fault == DirectoryFault.Store) _status["lastWarning"] = fault;
            return directory.LacksMount ? fault : problem;
        }
        catch (Exception failure)
        {
            // Whatever the storage throws must not stop the server.
            stop.ThrowIfCancellationRequested();
            _failedAt = time.GetUtcNow();
            _retryAt = time.GetUptime() + RetryInterval;
            return $"cannot write a backup to {settings.Location}: {failure.Message}";
        }
    }

    // When a mount vanishes or returns, the last backup is not in the directory.
    private string TargetOf(BackupSettings settings) => directories.ChangedAt(settings.Location) is { } changedAt
        ? $"{_target} since {Timestamps.Format(changedAt)}" : _target;

    private void SetOutcome(string? error, string version)
    {
        _isRecorded = false;
        if (version != "") _status["lastSetup"] = version;
        if (error is null)
        {
            _status.Remove("lastError");
            return;
        }

        logger.LogError("{Error}", error);
        _status["lastError"] = Excerpt.Of(error, 1000);
    }

    // A last time in the future comes from a wrong clock, and must not suspend backups.
    private bool IsDue(BackupSettings settings, DateTimeOffset now) => _failedAt is { } failed
        ? time.GetUptime() >= _retryAt || now >= settings.NextAfter(failed)
        : _status.Text("lastTarget") != TargetOf(settings) || !_status.TryGetTime(out var last, "lastSuccessTime")
            || last > now + RetryInterval || now >= settings.NextAfter(last);

    private async Task RecordAsync(CancellationToken stop)
    {
        if (_isRecorded) return;
        if (_settings?.LongestInterval(time.GetUtcNow()) is { } interval)
        {
            _status["intervalSeconds"] = $"{(long)interval.TotalSeconds}";
        }

        try
        {
            await BackupOwnerRecord.ApplyAsync(client, StatusKey, _status, stop);
            _isRecorded = true;
        }
        catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
        {
            logger.LogDebug("cannot record the backup status yet: {Reason}", failure.Message);
        }
    }
}
