using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Backups.Storage;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Backups.Clusters;

/// <summary>Stores the <see cref="CredentialJournal"/> after each change during one term. No request waits.</summary>
/// <param name="readKeys">Returns <see cref="CredentialJournal.Keys"/>.</param>
internal sealed class CredentialJournalWriter(BackupConfiguration configuration, BackupOwnerRecord owners,
    BackupDirectories directories, Func<JsonObject> readKeys, ControllerContext context) : IController
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);
    private static readonly byte[][] Labels = [.. CredentialJournal.Labels.Select(Encoding.UTF8.GetBytes)];

    private readonly Informer[] _records =
        [context.Informers.For(ConfigMap.Resource), context.Informers.For(ServiceAccount.Resource)];

    private readonly StorageWrites _writes = new("the revocations", directories, context);
    private string? _stored;

    public string Name => "credential-journal";

    public async Task RunAsync(CancellationToken stop)
    {
        foreach (var informer in _records) await informer.WhenSynced(stop);
        await using var tasks = new TaskSupervisor(context.Logger, context.Time);
        tasks.Every(Name, CheckInterval, WriteIfChangedAsync);
        await Task.Delay(Timeout.InfiniteTimeSpan, stop);
    }

    private static bool IsCredential(ResourceObject item) =>
        Array.Exists(Labels, label => item.Content.Span.IndexOf(label) >= 0);

    private async Task WriteIfChangedAsync(CancellationToken stop)
    {
        // Empty if the settings are invalid, which the backups report.
        if (configuration.Locations.Count == 0) return;
        if (configuration.ClusterOf(configuration.Setup) is not { } settings) return;
        var keys = readKeys();
        var uids = _records.SelectMany(informer => informer.Cache.All()).Where(IsCredential).Select(item => item.Uid);
        var recipients = string.Join(',', settings.Recipients.Select(AgeKeys.FormatPublic));
        var state = $"{settings.Location} {recipients} {keys.ToJsonString()} {string.Join(',', uids.Order())}";
        if (state == _stored) return;
        var isStored = await _writes.TryAsync(settings.Location, async () =>
        {
            var owner = await owners.GetAsync(context.Client, stop);
            var journal = await CredentialJournal.ReadAsync(context.Client, keys, stop);
            await journal.StoreAsync(settings.Location, owner.Id, settings.Recipients, stop);
        }, stop);
        if (isStored) _stored = state;
    }
}
