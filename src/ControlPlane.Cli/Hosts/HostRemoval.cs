using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.ApiServer.Administration;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Cli.Access;
using ControlPlane.Cli.Backups;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Setup;
using ControlPlane.Client.Http;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Cli.Hosts;

/// <summary>
/// One run of <c>host remove</c>. Each step can be repeated. The Node goes last, because no successor can join while
/// it exists.
/// </summary>
internal sealed class HostRemoval(string name, Cluster cluster, Terminal terminal, CancellationToken stop)
{
    // Longer than the default grace period, which a new leader starts again.
    private static readonly TimeSpan NotReadyTimeout = TimeSpan.FromMinutes(2);

    // Longer than an election, which follows if the host had the leader.
    private static readonly TimeSpan ElectionTimeout = TimeSpan.FromSeconds(15);

    // A server that has just died is listed as reachable for an election timeout.
    private static readonly TimeSpan SilenceTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    private IResourceClient Client => cluster.Client;

    /// <param name="uid">Of the Node that is meant, or null for the present one.</param>
    /// <param name="isForced">Whether image blobs may be lost.</param>
    public async Task RunAsync(string? uid, bool isForced)
    {
        var listing = await Poll.UntilAsync(() => MemberApi.ListAsync(cluster, terminal, withBlobs: false, stop),
            current => !current.Members.Any(member => member.Name == name && Responds(member)),
            PollInterval, SilenceTimeout, TimeProvider.System, stop);
        RequireQuorum(listing);
        var node = await Client.FindAsync<Node>(null, name, stop);
        if (uid is not null && node?.Metadata.Uid != uid)
        {
            terminal.Out.WriteLine($"No node {name} has the UID {uid}; nothing was changed");
            return;
        }

        var member = HostMembers.Find(listing, name, node);
        if (node is null && member is null && (await ListVolumesAsync()).Count == 0)
        {
            throw new UserException($"the cluster has no host {name}; see `controlplane get nodes`");
        }

        RequireSilent(member, node);
        if (node is not null) await WaitUntilNotReadyAsync(node);
        if (member is not null) await RemoveMemberAsync(member, isForced);
        if (node is not null) await FenceAsync(node);
        if (node is not null || member is not null) await RevokeAsync();
        await RecoverCommand.MarkVolumesAsLostAsync(Client, name, stop);
        await DeletePodsAsync();
        var kept = await DeleteDisposableClaimsAsync();
        if (node is not null) await Client.DeleteIfExistsAsync(node, stop);
        terminal.Out.WriteLine($"Removed the host {name}");
        if (kept.Count == 0) return;
        terminal.Out.WriteLine($"It had the data of these claims: {string.Join(", ", kept)}");
        terminal.Out.WriteLine("To restore them, run: controlplane backup recover");
    }

    /// <summary>Returns whether a lost claim can be deleted. A database's member is rebuilt from its claim.</summary>
    internal static bool IsDisposable(PersistentVolumeClaim claim) => DisposableClaims.Includes(claim.Metadata)
        && DatabaseMembers.MemberOf(claim.Metadata) is null
        && claim.Metadata.Labels?.ContainsKey(AppLabels.Database) != true;

    private static UserException Refusal(string reason) => new($"nothing was changed, because {reason}");

    private static bool Responds(ListedMember member) => member.State is ListedMember.Reachable or ListedMember.Stalled;

    // Without one, each further request would wait for a leader.
    private static void RequireQuorum(MemberListing listing)
    {
        var voters = listing.Members.Where(member => !member.IsLearner).ToList();
        if (listing.VersionFloor is null || voters.Count(UpgradeSteps.IsLiveVoter) > voters.Count / 2) return;
        throw Refusal("most servers do not respond. Start them, or see `controlplane member force-new-cluster --help`");
    }

    private void RequireSilent(ListedMember? member, Node? node)
    {
        if (member is not null && Responds(member))
        {
            throw Refusal($"the server {name} responds. Power its host off, or run there: controlplane uninstall "
                + "--delete-data");
        }

        if (member is { State: ListedMember.NotStarted } && node is null)
        {
            throw Refusal($"the server {name} is only being added. To give that up, run: controlplane member remove "
                + member.Id);
        }
    }

    private async Task WaitUntilNotReadyAsync(Node node)
    {
        await RequireNoAgentAsync();
        if (node.IsReady) terminal.Out.WriteLine($"Waiting for the node {name} to miss its heartbeats …");
        if (await Poll.UntilAsync(IsNotReadyAsync, PollInterval, NotReadyTimeout, TimeProvider.System, stop)) return;
        throw Refusal($"the node {name} is still ready. Power its host off, and run this command again");

        async Task<bool> IsNotReadyAsync()
        {
            await RequireNoAgentAsync();
            return await Client.FindAsync<Node>(null, name, stop) is not { IsReady: true };
        }
    }

    private async Task RequireNoAgentAsync()
    {
        if ((await LiveAgents.ReadAsync(cluster.Connection, name, stop)).Count == 0) return;
        throw Refusal($"the agent of {name} responds. Power its host off, or run there: controlplane uninstall "
            + "--delete-data");
    }

    // It goes first, as the only step that the cluster can reject.
    private async Task RemoveMemberAsync(ListedMember member, bool isForced)
    {
        var path = $"members/{member.Id}{MemberApi.QueryOf(isForced)}";
        try
        {
            await Retries.WhileAsync(
                () => MemberApi.ChangeAsync(cluster, terminal, HttpMethod.Delete, path, null, stop).OrNullIfNotFound(),
                error => error is ApiException { Status.Code: 503 or 504 }, PollInterval, ElectionTimeout, stop);
        }
        catch (ApiException rejection) when (rejection.Status.Code == 409)
        {
            throw Refusal($"the server {name} cannot be removed: {rejection.Message}");
        }

        terminal.Out.WriteLine($"Removed the server {name}, with the ID {member.Id}");
    }

    // The taint releases the host's external volumes, and keeps new pods away.
    private async Task FenceAsync(Node meant)
    {
        await Client.RetryOnConflictAsync(meant.ToKey(), async stored =>
        {
            if (stored?.Uid != meant.Metadata.Uid)
            {
                throw new UserException($"the node {name} was deleted or replaced meanwhile; run this command again");
            }

            if (stored.As<Node>().IsOutOfService) return stored;
            var taints = stored.ToDocument().Items("spec", "taints").Select(taint => taint.DeepClone());
            var fence = new JsonObject
            {
                ["key"] = Node.OutOfServiceTaint,
                ["value"] = "nodeshutdown",
                ["effect"] = "NoExecute",
            };
            var patch = new JsonObject { ["spec"] = new JsonObject { ["taints"] = new JsonArray([.. taints, fence]) } };
            patch.Metadata()["resourceVersion"] = $"{stored.ResourceVersion}";
            return await Client.MergePatchAsync(stored.Key, patch, stop);
        }, stop);
        terminal.Out.WriteLine($"Fenced the node {name}. If this command is interrupted, repeat it with --uid "
            + meant.Metadata.Uid);
    }

    private async Task RevokeAsync()
    {
        var keys = new KeysApi(cluster, terminal, stop);
        var user = new NodeScope(name).UserName;
        await keys.CallAsync<RevocationResult>("revoke", new KeysRequest(User: RemovedHost.MarkOf(user)));
        var result = await keys.CallAsync<RevocationResult>("revoke", new KeysRequest(User: user));
        terminal.Out.WriteLine("Revoked its node's certificates");
        foreach (var server in result.PendingServers)
        {
            terminal.Error.WriteLine($"warning: the server {server} enforces that only once it is connected");
        }
    }

    private async Task DeletePodsAsync()
    {
        var pods = await Client.ListAsync<Pod>(new ListQuery(FieldSelector: $"spec.nodeName={name}"), stop);
        foreach (var pod in pods.Where(pod => !pod.IsFinished))
        {
            var query = new DeleteQuery(GracePeriodSeconds: 0, Uid: pod.Metadata.Uid);
            await Client.DeleteIfExistsAsync(pod.ToKey(), query, stop);
        }
    }

    /// <returns>The other claims on the host, as NAMESPACE/NAME.</returns>
    private async Task<List<string>> DeleteDisposableClaimsAsync()
    {
        var kept = new List<string>();
        foreach (var volume in await ListVolumesAsync())
        {
            if (volume.Spec.ClaimRef is not { Name: { } claimName } owner) continue;
            var claim = await Client.FindAsync<PersistentVolumeClaim>(owner.Namespace, claimName, stop);
            if (claim is null || claim.Spec.VolumeName != volume.Metadata.Name) continue;
            var label = $"{owner.Namespace}/{claimName}";
            if (IsDisposable(claim))
            {
                await Client.DeleteIfExistsAsync(claim, stop);
                terminal.Out.WriteLine($"Deleted the disposable claim {label}");
            }
            else
            {
                kept.Add(label);
            }
        }

        return kept;
    }

    private Task<List<PersistentVolume>> ListVolumesAsync() =>
        Client.ListAsync<PersistentVolume>(new ListQuery(FieldSelector: $"{PersistentVolume.NodeField}={name}"), stop);
}
