using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Patches;

namespace ControlPlane.Backups.Holds;

/// <summary>Lets a held cluster start only its databases, and later releases the other pods (ADR 245).</summary>
internal sealed class HoldSteps(IResourceClient client, TimeProvider time, CancellationToken stop)
{
    /// <summary>In the hold's data: the first Jobs that could not be suspended, one a line with its error.</summary>
    public const string RejectedJobsKey = "rejected-jobs";

    // The list must fit into a ConfigMap.
    private const int RejectedJobCountMax = 10;

    private readonly SuspendedPods _suspended = new(client, stop);

    /// <summary>Gets the name of an object whose write was rejected, which does not delay the others.</summary>
    public required Action<string, Exception> OnError { get; init; }

    /// <summary>When this server started. A restore in place suspends no Job that is younger.</summary>
    public DateTimeOffset StartedAt { get; init; } = DateTimeOffset.MaxValue;

    /// <returns>Whether the hold has ended, and nothing of it is left.</returns>
    public async Task<bool> StepAsync()
    {
        var hold = (await client.FindAsync(ClusterHold.Key, stop))?.ToDocument();
        var pods = await client.ListAsync<Pod>(ListQuery.All, stop);
        if (!ClusterHold.IsIn(hold)) return await ReleaseAsync(pods);
        if (hold.TextOrNull("data", ClusterHold.InPlaceKey) is { } mode)
        {
            await ResumeInPlaceAsync(pods, keepsSchedules: mode == ClusterHold.KeepsSchedules);
            return false;
        }

        await DeleteOrphanedPodsAsync(pods);
        if (hold.At("data", ClusterHold.SinceKey) is null) await PrepareAsync(pods);
        else await StartDatabasesAsync(pods);
        await RecreatePodsAsync();
        return false;
    }

    private static bool IsGated(Pod pod) => pod.Spec.SchedulingGates.Any(gate => gate.Name == ClusterHold.Gate);

    // An agent that took the name of a deleted node would start them, so admission makes it wait for this.
    private async Task DeleteOrphanedPodsAsync(List<Pod> pods)
    {
        var nodes = (await client.ListAsync<Node>(ListQuery.All, stop)).Select(node => node.Metadata.Name).ToHashSet();
        var orphans = pods.FindAll(pod => pod.IsBound && !pod.IsFinished && !nodes.Contains(pod.Spec.NodeName!));
        foreach (var pod in orphans) await TryAsync(pod.Metadata.Name, () => StopAsync(pod));
    }

    private async Task StopAsync(Pod pod)
    {
        if (pod.Metadata.ControllerRef is null && !pod.Metadata.IsBeingDeleted) await _suspended.SaveAsync(pod);
        await DeleteAsync(pod);
    }

    /// <returns>Whether all saved pods exist again. An admission webhook can reject one until the hold ends.</returns>
    private async Task<bool> RecreatePodsAsync()
    {
        var isDone = true;
        foreach (var record in await _suspended.ListRecordsAsync())
        {
            var isRecreated = false;
            await TryAsync(record.Metadata.Name, async () => isRecreated = await _suspended.TryRecreateAsync(record));
            isDone &= isRecreated;
        }

        return isDone;
    }

    private Task DeleteAsync(Pod pod) =>
        client.DeleteIfExistsAsync(pod.ToKey(), new(GracePeriodSeconds: 0, Uid: pod.Metadata.Uid), stop);

    private async Task ResumeInPlaceAsync(List<Pod> pods, bool keepsSchedules)
    {
        if (await SuspendJobsAsync(createdBefore: StartedAt) is not { } jobs) return;

        // An agent that has cleaned up after such a pod would run it again.
        foreach (var pod in pods.Where(pod => !pod.IsFinished && jobs.Contains(pod.Metadata.ControllerRef?.Uid)))
        {
            await DeleteAsync(pod);
        }

        await new Resumption(client, stop).RunAsync(keepsSchedules);
    }

    /// <returns>
    /// The UIDs of the unfinished Jobs, which the original may have finished since the backup. Null if one of them
    /// could not be suspended, so that the hold must stay.
    /// </returns>
    private async Task<HashSet<string?>?> SuspendJobsAsync(DateTimeOffset createdBefore)
    {
        var patch = new JsonObject { ["spec"] = new JsonObject { ["suspend"] = true } };
        patch.Metadata().ObjectOrNew("labels")[RestoredWork.SuspendedLabel] = "true";
        var jobs = (await client.ListAsync<Job>(ListQuery.All, stop))
            .FindAll(job => !job.IsFinished && job.Metadata.CreationTimestamp < createdBefore);
        var rejected = new List<string>();
        foreach (var job in jobs.Where(job => job.Spec.Suspend != true))
        {
            try
            {
                await client.MergePatchAsync(job.ToKey(), patch, stop).OrNullIfNotFound();
            }
            catch (ApiException rejection)
            {
                var name = $"{job.Metadata.Namespace}/{job.Metadata.Name}";
                OnError(name, rejection);
                rejected.Add($"{name}: {rejection.Message.ReplaceLineEndings(" ")}");
            }
        }

        var report = rejected.Count == 0 ? null : string.Join('\n', rejected.Take(RejectedJobCountMax));
        await SetAsync(ClusterHold.Key, RejectedJobsKey, report);
        if (report is not null) return null;
        return [.. jobs.Select(job => job.Metadata.Uid)];
    }

    private async Task PrepareAsync(List<Pod> pods)
    {
        if (await SuspendJobsAsync(createdBefore: DateTimeOffset.MaxValue) is null) return;

        // No gate can be added to a pod. Their replacements get it. A node that returns would repeat a task that has
        // finished since the backup.
        var startable = pods.Where(pod => !pod.IsBound || pod.Spec.RestartPolicy is "Never" or "OnFailure");
        foreach (var pod in startable.Where(pod => !pod.IsFinished && !IsGated(pod))) await StopAsync(pod);
        if ((await client.GetSettingsAsync(stop)).FloatingAddress is { } address)
        {
            await SetAsync(ClusterHold.Key, ClusterSettings.FloatingAddressKey, address);
            await SetAsync(ClusterFeature.Key, ClusterSettings.FloatingAddressKey, null);
        }

        await SetAsync(ClusterHold.Key, ClusterHold.SinceKey, Timestamps.Format(time.GetUtcNow()));
    }

    private async Task StartDatabasesAsync(List<Pod> pods)
    {
        foreach (var team in (await client.ListAsync<DatabaseServer>(ListQuery.All, stop))
            .GroupBy(server => server.Metadata.Namespace!))
        {
            await TryAsync(team.Key, async () =>
            {
                await ApplyPolicyAsync(team.Key);
                var owners = await OwnersOfPodsAsync(team.Key, [.. team]);
                foreach (var pod in pods.Where(pod => pod.Metadata.Namespace == team.Key && IsGated(pod)))
                {
                    var name = pod.Metadata.Name;
                    var isOwned = pod.Metadata.OwnerReferences?.Any(owner => owners.Contains((owner.Uid, name)));
                    if (isOwned == true && await HasOnlyLocalVolumesAsync(pod)) await LiftGateAsync(pod);
                }
            });
        }
    }

    /// <summary>Returns the UID of each owner of a database's pod, with the name of that pod.</summary>
    private async Task<HashSet<(string Uid, string Pod)>> OwnersOfPodsAsync(string team, List<DatabaseServer> servers)
    {
        var sets = await client.ListAsync<StatefulSet>(new(team), stop);
        var members =
            from server in servers
            from member in DatabaseMembers.All
            let name = member == DatabaseMembers.First ? server.Metadata.Name : $"{server.Metadata.Name}-{member}"
            from set in sets
            where set.Metadata.Name == name
            where set.Metadata.OwnerReferences?.Any(owner => owner.Uid == server.Metadata.Uid) == true
            select (set.Metadata.Uid, $"{name}-0");
        return [.. members, .. servers.Select(server => (server.Metadata.Uid, $"{server.Metadata.Name}-upgrade"))];
    }

    // The original may be using a volume on NFS or of a CSI driver.
    private async Task<bool> HasOnlyLocalVolumesAsync(Pod pod)
    {
        var document = (await client.FindAsync(pod.ToKey(), stop))?.ToDocument();
        string[] harmless = ["name", "persistentVolumeClaim", "emptyDir", "projected", "secret", "configMap"];
        var fields = document.Items("spec", "volumes").SelectMany(volume => volume.Select(field => field.Key));
        if (document is null || fields.Except(harmless).Any()) return false;
        foreach (var name in pod.Spec.Volumes.Select(volume => volume.ClaimNameIn(pod.Metadata.Name)).OfType<string>())
        {
            var claim = await client.FindAsync<PersistentVolumeClaim>(pod.Metadata.Namespace, name, stop);
            if (claim is null) return false;
            if (claim.Spec.VolumeName is not [_, ..] bound) continue;
            if ((await client.FindAsync<PersistentVolume>(null, bound, stop))?.LocalNode is null) return false;
        }

        return true;
    }

    // Members need each other, and Patroni needs the API.
    private async Task ApplyPolicyAsync(string team)
    {
        var api = (await client.GetAsync(new(Endpoints.Resource, "default", "kubernetes"), stop)).ToDocument();
        var rules = new JsonArray(JsonNode.Parse("""{"to": [{"podSelector": {}}]}"""));
        foreach (var subset in api.Items("subsets"))
        {
            var addresses = subset.Items("addresses").Select(address => address.Text("ip"));
            var peers = addresses.Where(ip => !ip.Contains(':'))
                .Select(ip => new JsonObject { ["ipBlock"] = new JsonObject { ["cidr"] = $"{ip}/32" } });
            var ports = subset.Items("ports").Select(port => new JsonObject { ["port"] = port.Number("port") });
            var rule = new JsonObject { ["to"] = new JsonArray([.. peers]), ["ports"] = new JsonArray([.. ports]) };

            // An empty list would allow everything.
            if (rule.Count("to") > 0 && rule.Count("ports") > 0) rules.Add((JsonNode)rule);
        }

        var policy = JsonNode.Parse($$"""
            {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
             "metadata": {"name": "{{ClusterHold.PolicyName}}"},
             "spec": {"podSelector": {}, "policyTypes": ["Egress"]} }
            """)!.AsObject();
        policy["spec"]!["egress"] = rules;
        var key = new ResourceKey(NetworkPolicyView.Resource, team, ClusterHold.PolicyName);
        var query = new WriteQuery(ClusterHold.PolicyName) { Force = true };
        await client.PatchAsync(key, null, PatchKind.Apply, JsonBytes.Of(policy), query, stop);
    }

    private async Task<bool> ReleaseAsync(List<Pod> pods)
    {
        var isDone = await RecreatePodsAsync();
        var policies = await client.ListAsync<NetworkPolicyView>(ListQuery.All, stop);
        foreach (var policy in policies.Where(policy => policy.Metadata.Name == ClusterHold.PolicyName))
        {
            isDone &= await TryAsync(policy.Metadata.Namespace!, () => client.DeleteIfExistsAsync(policy, stop));
        }

        foreach (var pod in pods.Where(IsGated)) isDone &= await TryAsync(pod.Metadata.Name, () => LiftGateAsync(pod));
        return isDone;
    }

    private Task LiftGateAsync(Pod pod)
    {
        var others = pod.Spec.SchedulingGates.Where(gate => gate.Name != ClusterHold.Gate)
            .Select(gate => new JsonObject { ["name"] = gate.Name });
        var patch = new JsonObject { ["spec"] = new JsonObject { ["schedulingGates"] = new JsonArray([.. others]) } };
        patch.Metadata()["resourceVersion"] = $"{pod.Metadata.ResourceVersion}";
        return client.MergePatchAsync(pod.ToKey(), patch, stop);
    }

    private Task SetAsync(ResourceKey map, string key, string? value) =>
        client.MergePatchAsync(map, new JsonObject { ["data"] = new JsonObject { [key] = value } }, stop);

    private async Task<bool> TryAsync(string item, Func<Task> write)
    {
        try
        {
            await write();
            return true;
        }
        catch (ApiException rejection)
        {
            if (!rejection.IsConflict && !rejection.IsNotFound) OnError(item, rejection);
            return false;
        }
    }
}
