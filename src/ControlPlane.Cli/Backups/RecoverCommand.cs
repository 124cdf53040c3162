using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Rules;
using ControlPlane.Apps.Databases;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;

namespace ControlPlane.Cli.Backups;

/// <summary>
/// <c>controlplane backup recover</c>. It stores every request before it waits for any, so the cluster finishes them.
/// </summary>
internal sealed class RecoverCommand(Cluster cluster, Terminal terminal, CancellationToken stop)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private IResourceClient Client => cluster.Client;

    public static Command Create(Terminal terminal)
    {
        var dryRun = new Option<bool>("--dry-run") { Description = "Only show what it would restore" };
        var confirmation = new Confirmation(terminal);
        var command = new CommandWithExamples(
            "recover", "Restore every claim and database whose node is deleted or fenced, to its latest state.", """
            controlplane backup recover --dry-run
            controlplane backup recover
            """) { dryRun, confirmation.Option };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var recovery = new RecoverCommand(cluster, terminal, stop);
            var lost = await recovery.PlanAsync();
            if (parsed.GetValue(dryRun)) return ExitCode.Success;
            if (lost.Exists(claim => claim.IsRecovered))
            {
                await confirmation.RequireAsync(parsed, "any later data that those nodes may still have", stop);
            }

            await recovery.RunAsync(lost);
            return ExitCode.Success;
        });
        return command;
    }

    /// <summary>Keeps a node's volumes recognizable as lost after a new host has taken its name.</summary>
    public static async Task MarkVolumesAsLostAsync(IResourceClient client, string node, CancellationToken stop)
    {
        var patch = new JsonObject();
        patch.Metadata().ObjectOrNew("annotations")[LocalVolumeAnnotations.NodeLost] = "true";
        foreach (var volume in await client.ListAsync<PersistentVolume>(ListQuery.All, stop))
        {
            if (volume.LocalNode == node) await client.MergePatchAsync(volume.ToKey(), patch, stop);
        }
    }

    private async Task<List<LostClaim>> PlanAsync()
    {
        var histories = await BackupHistories.ListAsync(cluster, null, stop);
        var nodes = await Client.ListAsync<Node>(ListQuery.All, stop);
        var claims = await Client.ListAsync<PersistentVolumeClaim>(ListQuery.All, stop);
        var volumes = await Client.ListAsync<PersistentVolume>(ListQuery.All, stop);
        var servers = await Client.ListAsync<DatabaseServer>(ListQuery.All, stop);
        var plan = new RecoveryPlan(claims, volumes, nodes, servers, histories.Items);
        var lost = plan.Find();
        lost.AddRange(plan.FindDoubtful(await Client.ListAsync<Pod>(ListQuery.All, stop)));
        string[] header = ["NAMESPACE", "CLAIM", "NODE", "RESTORES", "AGE"];
        if (lost.Count > 0) new TablePrinter(terminal.Out).Print([header, .. lost.Select(RowOf)]);
        else terminal.Out.WriteLine("no claim is on a deleted or fenced node");
        foreach (var claim in lost.Where(claim => claim.Advice is not null))
        {
            terminal.Error.WriteLine($"note: claim {claim.Namespace}/{claim.Name}: {claim.Advice}");
        }

        var used = volumes.Select(volume => volume.LocalNode).ToHashSet();
        foreach (var node in nodes.Where(node => node is { IsReady: false, IsOutOfService: false }))
        {
            if (!used.Contains(node.Metadata.Name)) continue;
            terminal.Error.WriteLine($"note: node {node.Metadata.Name} is down, and has claims. If it is lost for "
                + $"good, first run: controlplane host remove {node.Metadata.Name} --powered-off");
        }

        return lost;
    }

    private static string[] RowOf(LostClaim claim)
    {
        if (claim.RebuiltMember is not null) return [claim.Namespace, claim.Name, claim.Node, "the primary's data", ""];
        if (claim.History is not { } history) return [claim.Namespace, claim.Name, claim.Node, "nothing", ""];
        var age = Durations.Age(TimeProvider.System.GetUtcNow() - history.Last);
        var gap = history.EndsAtGap ? ", before a gap" : "";
        var source = $"{history.Claim} of {Timestamps.Format(history.Last)}{gap}";
        return [claim.Namespace, claim.Name, claim.Node, source, age];
    }

    private async Task RunAsync(List<LostClaim> lost)
    {
        var failures = lost.Where(claim => claim is { IsRecovered: false, IsDisposable: false })
            .Select(claim => $"{claim.Namespace}/{claim.Name}: {claim.Advice}").ToList();
        var started = new List<(LostClaim Claim, Func<Task<Outcome?>> Read)>();
        foreach (var claim in lost.Where(claim => claim.IsRecovered))
        {
            try
            {
                await DeleteLostPodsAsync(claim);
                var read = await (claim.Server is null ? RestoreVolumeAsync(claim) : RequestAsync(claim));
                started.Add((claim, read));
            }
            catch (ApiException rejection)
            {
                failures.Add($"{claim.Namespace}/{claim.Name}: {rejection.Message}");
            }
        }

        if (started.Count > 0) terminal.Out.WriteLine("The cluster finishes these restores, also without this command");
        foreach (var (claim, read) in started)
        {
            var waiting = Poll.UntilAsync(
                read, one => one is not null, PollInterval, Timeout.InfiniteTimeSpan, TimeProvider.System, stop);
            var outcome = (await ProgressIndicator.ShowAsync(terminal, $"restoring {claim.Name}", waiting))!;
            var name = $"{claim.Namespace}/{claim.Name}";
            foreach (var note in outcome.Notes) terminal.Error.WriteLine($"{name}: {note}");
            if (outcome.Failure is null) terminal.Out.WriteLine($"Restored {name}");
            else failures.Add($"{name}: {outcome.Failure}");
        }

        if (failures.Count > 0) throw new UserException("not all data is back", failures);
    }

    // The garbage collector would take a minute, during which such a pod still looks like a database's primary.
    private async Task DeleteLostPodsAsync(LostClaim claim)
    {
        var nodes = await Client.ListAsync<Node>(ListQuery.All, stop);
        var alive = nodes.Where(node => node.IsReady || !node.IsOutOfService).Select(node => node.Metadata.Name);
        foreach (var pod in await Client.ListAsync<Pod>(new(claim.Namespace), stop))
        {
            if (!pod.IsBound || pod.IsFinished || alive.Contains(pod.Spec.NodeName!)) continue;
            var query = new DeleteQuery(GracePeriodSeconds: 0, Uid: pod.Metadata.Uid);
            await Client.DeleteIfExistsAsync(pod.ToKey(), query, stop);
        }
    }

    /// <returns>Reads the outcome, or null while it runs.</returns>
    private async Task<Func<Task<Outcome?>>> RestoreVolumeAsync(LostClaim claim)
    {
        var document = new JsonObject();
        document.Metadata()["generateName"] = $"{claim.Name}-";
        document["spec"] = new JsonObject { ["claim"] = claim.Name, ["backup"] = claim.BackupName, ["replace"] = true };
        var restore = (await Client.ListAsync<VolumeRestore>(new(claim.Namespace), stop))
            .Find(one => one.Spec.Claim == claim.Name && one.Status.CompletionTime is null)
            ?? await Client.CreateAsync<VolumeRestore>(claim.Namespace, document, stop);
        return async () =>
        {
            var status = (await Client.FindAsync<VolumeRestore>(claim.Namespace, restore.Metadata.Name, stop))?.Status;
            if (status is null) return new Outcome($"volumerestore/{restore.Metadata.Name} was deleted", []);
            if (status.CompletionTime is null) return null;
            if (status.Phase == VolumeCopyPhase.Failed) return new Outcome(status.Message, []);
            return new Outcome(null, status.Message is [_, ..] warning ? [$"warning: {warning}"] : []);
        };
    }

    /// <inheritdoc cref="RestoreVolumeAsync"/>
    private async Task<Func<Task<Outcome?>>> RequestAsync(LostClaim claim)
    {
        var key = new ResourceKey(DatabaseServer.Resource, claim.Namespace, claim.Server!);
        var requested = await Client.RetryOnConflictAsync(key, current => WriteRequestAsync(
            claim, current?.As<DatabaseServer>() ?? throw ApiErrors.NotFound(key.Resource, key.Name)), stop);
        var token = requested.Spec.Request?.Token;
        var changesVersion = claim.History is { } history && history.Claim != claim.Name;
        string[] advice = changesVersion ? [DatabaseVersions.AdviceFor(requested.Spec)] : [];
        return async () =>
        {
            var server = await Client.FindAsync<DatabaseServer>(claim.Namespace, key.Name, stop);
            if (server?.Status.LastOperation is { } last && last.Request.Token == token)
            {
                string[] standbys = last.AwaitsCopies != false ? []
                    : ["warning: writes wait for a standby; run `controlplane app db rebuild --discard` for b and c"];
                return new Outcome(last.Failure, [.. last.Notes, .. standbys, .. advice]);
            }

            var isPending = server?.Spec.Request?.Token == token && server?.Status.RequestToken == token;
            var isRunning = server?.Status.Operation?.Request.Token == token;
            return isPending || isRunning ? null : new Outcome("another change has replaced this one; try again", []);
        };
    }

    private async Task<DatabaseServer> WriteRequestAsync(LostClaim claim, DatabaseServer server)
    {
        var status = server.Status;
        var earlier = server.Spec.Request;
        var isUnderWay = earlier?.Token == status.RequestToken || earlier?.Token == status.Operation?.Request.Token;
        var action = claim.RebuiltMember is null ? DatabaseAction.Restore : DatabaseAction.Rebuild;
        if (earlier?.Action == action && earlier.Member == claim.RebuiltMember && isUnderWay) return server;
        var document = (await Client.GetAsync(server.ToKey(), stop)).ToDocument();
        document.Metadata()["resourceVersion"] = server.Metadata.ResourceVersion;
        var spec = document.ObjectOrNew("spec");
        var request = new JsonObject { ["token"] = status.RequestToken, ["action"] = action };
        spec["request"] = request;
        if (claim.RebuiltMember is { } member) request["member"] = member;
        else AddRestore(spec, claim, server);
        var stored = await Client.UpdateAsync(server.ToKey(), null, JsonBytes.Of(document), WriteQuery.Default, stop);
        return stored.As<DatabaseServer>();
    }

    private static void AddRestore(JsonObject spec, LostClaim claim, DatabaseServer server)
    {
        var request = spec.ObjectOrNew("request");
        request["backup"] = claim.BackupName;
        if (claim.DiscardsStandbys) request["discard"] = true;
        var wanted = DatabaseVersions.Of(server.Spec, claim.History!);
        spec["version"] = wanted.Version;
        spec["image"] = wanted.Image;
        if (wanted.PatroniImage is null) spec.Remove("patroniImage");
        if (wanted.Image is null) spec.Remove("image");
    }

    private sealed record Outcome(string? Failure, IReadOnlyList<string> Notes);
}
