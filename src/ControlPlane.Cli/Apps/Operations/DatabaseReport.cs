using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>The databases' rows of <c>app status</c>. A value that the user may not read is left out.</summary>
internal sealed class DatabaseReport(AppSession app, CancellationToken stop)
{
    private static readonly TimeSpan MeasurementTimeout = TimeSpan.FromSeconds(15);

    private readonly IResourceClient _client = app.Store.Client;
    private readonly string _namespace = app.Store.Namespace;

    public static JsonObject CellsOf(JsonObject row) => new()
    {
        ["database"] = row.Text("database"),
        ["state"] = row.Text("state") + (row.TextOrNull("primary") is { } primary ? $", primary {primary}" : ""),
        ["used"] = row.Number("usedBytes") is { } used ? ByteSize.Format(used) : "<unknown>",
        ["size"] = row.TextOrNull("size"),
        ["connections"] = row.Number("connections") is { } count ? $"{count}" : "<unknown>",
        ["last backup"] = row.TextOrNull("lastBackup"),
        ["archived until"] = row.TextOrNull("archivedUntil"),
        ["version"] = row.TextOrNull("version"),
    };

    public async Task<JsonArray> ReadAsync()
    {
        var rows = new JsonArray();
        foreach (var set in await OrNullAsync(app.Store.ListAsync(StatefulSet.Resource, stop)) ?? [])
        {
            var document = set.ToDocument();
            var name = document.Text("metadata", "labels", AppLabels.Database);
            var engine = DatabaseEngine.All.FirstOrDefault(one => one.Name == name);
            if (engine is null || set.Name != DatabaseObjects.NameOf(app.Store.Name, engine)) continue;
            rows.Add((JsonNode)await RowOfAsync(await DatabaseSession.OpenAsync(app, engine, stop), document));
        }

        await WarnOfUnreachableAsync();
        return rows;
    }

    // Not in a row, because the database may be another app's or a manifest's.
    private async Task WarnOfUnreachableAsync()
    {
        try
        {
            var version = (await app.Store.ReleasesAsync(stop)).LastOrDefault()?.Version;
            foreach (var database in AppDatabase.AllOf(version))
            {
                if (await _client.FindAsync(app.Store.KeyOf(StatefulSet.Resource, database.Name), stop) is null)
                {
                    var remedy = database.IsExternal ? "apply its manifest" : "deploy the app again";
                    app.Terminal.Error.WriteLine($"warning: {database.Name} does not run; {remedy}");
                    continue;
                }

                var config = await app.Store.ConfigAsync(version!.ConfigSecret, stop);
                var secret = await _client.FindAsync(app.Store.KeyOf(Secret.Resource, database.Name), stop);
                if (!DatabaseUrls.HasOldPassword(config, database, secret?.ToDocument())) continue;
                app.Terminal.Error.WriteLine(
                    $"warning: {database.Variable} has a password that was replaced; deploy the app again");
            }
        }
        catch (ApiException unreadable) when (unreadable.Status.Code is 403 or 404)
        {
            // The role view cannot read Secrets.
        }
    }

    private async Task<JsonObject> RowOfAsync(DatabaseSession database, JsonObject set)
    {
        var name = database.Engine.Name;
        var pod = await OrNullAsync(_client.GetAsync<Pod>(_namespace, $"{set.Text("metadata", "name")}-0", stop));
        var claim = await OrNullAsync(_client.GetAsync<PersistentVolumeClaim>(_namespace, database.Claim, stop));
        var backup = (await OrNullAsync(_client.ListAsync<VolumeBackup>(new(_namespace), stop)) ?? [])
            .Where(one => one.Spec.Claim == database.Claim && one.Status.Phase == VolumeCopyPhase.Succeeded)
            .Where(one => one.Metadata.CreationTimestamp >= claim?.Metadata.CreationTimestamp)
            .MaxBy(one => one.Metadata.CreationTimestamp);
        var isReady = pod?.IsReady == true || set.Number("status", "readyReplicas") > 0;
        var row = new JsonObject
        {
            ["database"] = name,
            ["state"] = isReady ? "ready" : "down",
            ["size"] = claim?.Spec.Resources.Requests?.GetValueOrDefault("storage"),
            ["lastBackup"] = backup is null ? null : Timestamps.Format(backup.Metadata.CreationTimestamp),
        };
        var warnings = new List<string>();
        if (database.Members is { } members) warnings.AddRange(await AddMembersAsync(row, members));
        else if (DatabaseTemplate.ReplicaProblemOf(set) is { } problem) warnings.Add(problem);
        else if (!isReady && pod is not null)
        {
            warnings.Add($"{CauseOf(pod, name)}; see `controlplane app logs {name}`");
        }

        if (DatabaseTemplate.IsOutdated(set))
        {
            warnings.Add($"it has the scripts of an earlier release; run `controlplane app db restart {name}`");
        }

        var lines = await MeasureAsync(database);
        if (long.TryParse(lines.ElementAtOrDefault(0), out var usedKib)) row["usedBytes"] = usedKib * 1024;
        if (long.TryParse(lines.ElementAtOrDefault(1), out var connections)) row["connections"] = connections;
        foreach (var line in lines.Skip(2))
        {
            if (line.Split('=') is ["archived-until", var text] && uint.TryParse(text, out var seconds))
            {
                row["archivedUntil"] = Timestamps.Format(DateTimeOffset.FromUnixTimeSeconds(seconds));
            }
            else if (line.Split('=') is ["standbys", var number] && int.TryParse(number, out var count))
            {
                AddStandbys(row, count, warnings);
            }
            else if (line.Split('=') is ["version", var version]) row["version"] = version;
            else warnings.Add(line);
        }

        row.SetTexts("warnings", [.. warnings]);
        return row;
    }

    // The last exit of a container that runs again is not why it is unready.
    private static string? CauseOf(Pod pod, string container)
    {
        var isRunning = pod.Status.ContainerStatuses.All(one => one.State.Running is not null);
        var failure = isRunning ? null : ProcessState.FailureOf(pod, container);
        return failure ?? ProcessState.WaitingReasonOf(pod, container);
    }

    // The primary knows of a lost standby long before that pod is unready.
    private static void AddStandbys(JsonObject row, int count, List<string> warnings)
    {
        row["streamingStandbys"] = count;
        if (count >= DatabaseMembers.Added.Count) return;
        warnings.Add($"{count} of {DatabaseMembers.Added.Count} standbys stream from the primary");
        if (row.Text("state") != "down") row["state"] = count == 0 ? "down" : "degraded";
    }

    /// <returns>The warnings.</returns>
    private async Task<List<string>> AddMembersAsync(JsonObject row, MemberObjects objects)
    {
        var engine = DatabaseEngine.Postgres;
        if (await OrNullAsync(DatabaseFollower.PodsOfAsync(app.Store, engine, stop)) is not { } pods) return [];
        var primary = DatabaseMembers.PrimaryOf(pods);
        var warnings = new List<string>();
        var members = new JsonArray();
        foreach (var member in DatabaseMembers.All)
        {
            var pod = pods.Find(one => one.Metadata.Name == objects.PodOf(member));
            var isReady = pod is { IsReady: true, IsAlive: true };
            members.Add((JsonNode)new JsonObject
            {
                ["name"] = member,
                ["pod"] = objects.PodOf(member),
                ["node"] = pod?.Spec.NodeName,
                ["ready"] = isReady,
            });
            if (pod is null) warnings.Add($"member {member} has no pod; if that lasts, deploy again");
            else if (isReady && DatabaseMembers.FaultOf(pod.Metadata) is { } fault)
            {
                warnings.Add($"member {member}: {fault}");
            }
            else if (!isReady)
            {
                var cause = CauseOf(pod, engine.Name);
                warnings.Add($"member {member}: {cause?.TrimEnd('.')}. If its node or disk is lost for good, run: "
                    + objects.RebuildCommandOf(member));
            }
        }

        row["members"] = members;
        row["primary"] = primary is null ? null : DatabaseMembers.MemberOf(primary.Metadata);
        row["state"] = warnings.Count == 0 ? "ready" : "degraded";
        if (primary is null || DatabaseMembers.FaultOf(primary.Metadata) is not null) row["state"] = "down";
        else if (warnings.Count > 1) warnings.Add("writes wait until a standby is ready");
        if (await DatabaseFollower.IsRestoringAsync(app.Store, objects, stop))
        {
            warnings.Add("a restore has suspended failovers; if its command was interrupted, run "
                + "`controlplane app db restart postgres`");
        }

        return warnings;
    }

    private async Task<string[]> MeasureAsync(DatabaseSession database)
    {
        using var output = new MemoryStream();
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(MeasurementTimeout);
        try
        {
            if (!await database.TrySelectPodAsync(timeout.Token)) return [];
            await database.RunAsync("status", [], Stream.Null, output, "", timeout.Token);
        }
        catch (Exception failure) when (failure is UserException or ApiException or OperationCanceledException)
        {
            // The role view cannot run commands. What was printed until a failure is still valid.
            stop.ThrowIfCancellationRequested();
        }

        return Encoding.UTF8.GetString(output.ToArray()).Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    /// <summary>Returns null for what is missing, or what the user may not read.</summary>
    public static async Task<T?> OrNullAsync<T>(Task<T> request) where T : class
    {
        try
        {
            return await request.OrNullIfNotFound();
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return null;
        }
    }
}
