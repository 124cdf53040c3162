using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Running;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Server.Migrations.Apps;

/// <summary>Gives an app that a client has released its App, and changes no pod. Idempotent.</summary>
internal sealed class AppAdoption(AppStore store, CancellationToken stop)
{
    private const int NamedAppsMax = 5;

    private static readonly TimeSpan LockInterval = TimeSpan.FromSeconds(1);

    /// <summary>Waits for each lock to be released, or resolved by <see cref="ReleaseController"/>.</summary>
    /// <exception cref="ApiException">A write was rejected. All other apps were adopted first.</exception>
    public static async Task RunAllAsync(IResourceClient client, TimeProvider time, CancellationToken stop)
    {
        var rejections = new List<string>();
        var seen = new HashSet<AppStore>();
        while (true)
        {
            // Admission allows no new lock, so the other apps no longer change.
            var locked = await AppsWithAsync(Lease.Resource, AppLabels.Lock);
            foreach (var app in (await AppsWithAsync(ConfigMap.Resource, AppRelease.Label)).Except(locked))
            {
                try
                {
                    if (seen.Add(app)) await new AppAdoption(app, stop).RunAsync();
                }
                catch (Exception invalid) when (IsOfTenant(invalid))
                {
                    // It must not hold up the upgrade. The next deploy gives the app its App.
                }
                catch (ApiException rejection)
                {
                    rejections.Add($"app {app.Namespace}/{app.Name}: {rejection.Message}");
                }
            }

            if (rejections.Count > 0) throw ApiErrors.NotNow(string.Join("; ", rejections.Take(NamedAppsMax)));
            if (locked.Count == 0) return;
            await Task.Delay(LockInterval, time, stop);
        }

        async Task<List<AppStore>> AppsWithAsync(ResourceDescriptor kind, string label) =>
        [
            .. from item in (await client.ListAsync(kind, new(null, $"{AppLabels.App},{label}"), stop)).Items
               let document = item.ToDocument()
               let name = document.Text("metadata", "labels", AppLabels.App)
               where name != "" && !document.IsTerminating()
               where kind != Lease.Resource || item.Name == $"{name}.release"
               select new AppStore(client, item.Namespace!, name),
        ];
    }

    // A record that no client has written, or a namespace that is being deleted.
    private static bool IsOfTenant(Exception failure) =>
        failure is UserException or FormatException or InvalidOperationException or JsonException
            or ApiException { Status.Code: 400 or 413 or 422 }
        || (failure is ApiException { Status.Details.Causes: { IsDefault: false } causes }
            && causes.Any(cause => cause.Reason == "NamespaceTerminating"));

    private async Task RunAsync()
    {
        var stored = await store.Client.FindAsync(store.KeyOf(App.Resource), stop);
        if (stored is not null && stored.ToDocument().Annotation(AppAnnotations.Adopting) is null) return;
        var maps = await store.ListAsync(ConfigMap.Resource, stop);
        var records = maps.Select(AppDefaultsMigration.ReadOrNull).Zip(maps)
            .Where(one => one.First?.ObjectName == one.Second.Name).ToDictionary(one => one.First!, one => one.Second);
        var deployments = await DocumentsAsync(Deployment.Resource);
        var schedules = await DocumentsAsync(CronJob.Resource);
        var history = (await DocumentsAsync(ReplicaSet.Resource)).Concat(await DocumentsAsync(Job.Resource));
        var releases = new RunningRelease([.. deployments, .. schedules, .. history])
            .Among([.. records.Keys.OrderBy(one => one.Number)]);
        var current = releases.LastOrDefault();
        if (current is not null) stored ??= await CreateAsync(current.Version);
        if (stored is null) return;

        var app = stored.As<App>();
        var journal = maps.FirstOrDefault(one => one.Name == $"{store.Name}.deploys");
        if (app.Status.SpecDigest is null && current is not null)
        {
            var status = FailuresIn(journal, maps).Aggregate(new AppStatus
            {
                Release = current.Number,
                Releases = [.. releases.Select(one => AppRelease.RecordOf(records[one].ToDocument()))],
                SpecDigest = AppSpecs.DigestOf(app.Spec),
                SpecHosts = [.. AppSpecs.HostsOf(app.Spec)],
            }, AppProgress.WithResult);
            if (!await AppSync.TrySaveAsync(store.Client, stored, status, stop)) throw ApiErrors.NotNow("it changed");
        }

        if (journal is not null) await store.DeleteAsync(journal.Key, stop);
        await OwnAsync(app, Deployment.Resource, deployments, AppLabels.Process);
        await OwnAsync(app, CronJob.Resource, schedules, AppLabels.Schedule);
        await AppDefaultsMigration.EditAsync(
            store, stored.Key, document => document.Annotate(AppAnnotations.Adopting, null), stop);
    }

    private async Task<List<JsonObject>> DocumentsAsync(ResourceDescriptor kind) =>
        [.. (await store.ListAsync(kind, stop)).Select(one => one.ToDocument())];

    private async Task<ResourceObject> CreateAsync(AppVersion version)
    {
        var ingress = (await DocumentsAsync(IngressView.Resource))
            .Find(one => one.Text("metadata", "name") == store.Name);
        var document = AppSpecs.ManifestOf(AppSpecs.Of(version, AppVersion.HostsOf(ingress)), store.Name);
        document.Annotate(AppAnnotations.Adopting, "true");
        return await store.CreateAsync(App.Resource, document, stop);
    }

    // A user's own object may have the app's label, or be a copy under another name.
    private async Task OwnAsync(App app, ResourceDescriptor kind, List<JsonObject> items, string label)
    {
        foreach (var item in items)
        {
            var name = item.Text("metadata", "name");
            if (name != $"{store.Name}-{item.Text("metadata", "labels", label)}") continue;
            await AppDefaultsMigration.EditAsync(store, store.KeyOf(kind, name), one => one.OwnedBy(app), stop);
        }
    }

    // A client wrote a record ahead, which applies unless its release was committed.
    private static IEnumerable<AppOperation> FailuresIn(ResourceObject? journal, IReadOnlyList<ResourceObject> maps) =>
        from entry in journal?.ToDocument().Object("data") ?? []
        let record = ParseOrNull(entry.Value.Text())
        let time = TimeOf(record)
        where time is not null && !maps.Any(map => map.Name == record.Text("pendingRelease"))
        let cause = record.Flag("interrupted") == true ? AppCause.Interrupted : AppCause.Rejected
        orderby time
        select new AppOperation
        {
            Id = entry.Key,
            Request = new() { Action = AppAction.Deploy, Description = TextOf(record, "description") },
            User = TextOf(record, "user"),
            Time = time!.Value,
            Stage = AppStage.Pruning,
            Failure = new() { Cause = cause, Stage = AppStage.Checking, Message = TextOf(record, "reason") },
        };

    private static DateTimeOffset? TimeOf(JsonNode? record) =>
        Timestamps.TryParse(record.Text("time"), out var time) ? time : null;

    private static string TextOf(JsonNode? record, string field) =>
        Excerpt.Of(record.Text(field), AppRules.TextLengthMax);

    private static JsonNode? ParseOrNull(string text)
    {
        try
        {
            // Writing it reads every string, which fails for a lone surrogate.
            var record = JsonNode.Parse(text, documentOptions: new() { AllowDuplicateProperties = false });
            return JsonNode.Parse(record?.ToJsonString() ?? "null");
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidOperationException)
        {
            return null;
        }
    }
}
