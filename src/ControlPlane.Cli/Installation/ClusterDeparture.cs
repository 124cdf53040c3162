using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Installation;

/// <summary>
/// Removes the member and the Node of a host from <c>setup</c> whose data is about to be deleted. Where it cannot, it
/// prints the commands, because <c>uninstall</c> must also work without a cluster.
/// </summary>
/// <param name="others">An administrator's connection to the other servers, or null if there is none.</param>
internal sealed class ClusterDeparture(OwnNode node, Cluster? others, Terminal terminal) : IDisposable
{
    // Longer than an election, which follows if this host was the leader until it stopped.
    private static readonly TimeSpan RemovalTimeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>Removes the member. Call it while the server runs, since the change may need its vote.</summary>
    /// <returns>Null if the cluster has nothing of this host, or ends with it.</returns>
    /// <exception cref="UserException">The removal would cost the cluster its quorum or an image.</exception>
    public static async Task<ClusterDeparture?> BeginAsync(SetupState host, Terminal terminal, CancellationToken stop)
    {
        if (!host.HasCredentials && !host.IsRegistered) return null;
        if (!host.HoldsAddress)
        {
            terminal.Out.WriteLine($"{host.Name} stays in the cluster, because this host lacks its address "
                + $"{host.Address} and may be a copy. If the original is gone too, see docs/operations/recovery.md");
            return null;
        }

        if (!host.IsServer) return new(OwnNode.Of(host), null, terminal);
        if (!host.IsRegistered && !File.Exists(SetupState.AdminKubeConfigPath)) return null;
        var memberId = SetupState.MemberIds?.Member.ToString();
        return await LeaveAsync(
            host, memberId, () => KubeConfig.Load(SetupState.AdminKubeConfigPath).Resolve(), terminal, stop);
    }

    /// <summary>The part of <see cref="BeginAsync"/> for a server.</summary>
    /// <param name="memberId">If null, the member at this host's address is its own.</param>
    /// <param name="loadAdmin">Returns an administrator's configuration.</param>
    internal static async Task<ClusterDeparture?> LeaveAsync(
        SetupState host, string? memberId, Func<ClientConfig> loadAdmin, Terminal terminal, CancellationToken stop)
    {
        var hasReachedCluster = false;
        try
        {
            var admin = loadAdmin();
            using var cluster = new Cluster(admin, null, terminal);
            var members = (await MemberApi.ListAsync(cluster, terminal, withBlobs: false, stop)).Members;
            var own = members.FirstOrDefault(member => member.PeerAddress == host.PeerAddress
                && (memberId is null || member.Id == memberId || member.State == ListedMember.NotStarted));
            if (own is null && !host.IsRegistered) return null;
            if (members.All(member => member == own)) return null;
            hasReachedCluster = true;
            if (members.All(member => member == own || member.IsLearner))
            {
                throw Refusal(host.Name, "it is the only voter; promote or remove the other servers first");
            }

            var published = await PublishedServers.ReadAsync(cluster.Connection, stop);
            var config = admin with { Servers = [.. published.Union(host.JoinUrls).Where(url => url != host.ApiUrl)] };
            if (config.Servers.IsEmpty) throw new IOException("no other server has published its address");
            if (own is not null) await RemoveAsync(config, own, terminal, stop);
            return new(OwnNode.Of(host), new Cluster(config, null, terminal), terminal);
        }
        catch (Exception failure) when (failure is IOException or ApiException or KubeConfigException)
        {
            // The remaining servers may need this one's vote to remove it.
            if (host.IsRegistered && (hasReachedCluster || failure is ApiException))
            {
                throw Refusal(host.Name, $"{failure.Message}; if its server is stopped, run `setup` first");
            }

            terminal.Error.WriteLine($"warning: cannot leave the cluster: {failure.Message}");
            terminal.Out.WriteLine($"If the cluster stays, run on a server: controlplane member remove {host.Name}");
            return new(OwnNode.Of(host), null, terminal);
        }
    }

    /// <summary>Call it once the agent and its pods have stopped.</summary>
    public async Task DeleteNodeAsync(CancellationToken stop)
    {
        try
        {
            if (others is not null)
            {
                var stored = await others.Client.FindAsync<Node>(null, node.Name, stop);
                if (stored is not null && !node.Matches(stored))
                {
                    terminal.Out.WriteLine($"Kept the node {node.Name}, which is the host at {stored.InternalAddress}");
                    return;
                }

                if (stored is not null) await others.Client.DeleteIfExistsAsync(stored, stop);
                terminal.Out.WriteLine($"Deleted the node {node.Name}");
                return;
            }
        }
        catch (Exception failure) when (failure is IOException or ApiException)
        {
            terminal.Error.WriteLine($"warning: cannot delete the node: {failure.Message}");
        }

        terminal.Out.WriteLine($"If the cluster stays, run on a server: controlplane delete node {node.Name}");
    }

    public void Dispose() => others?.Dispose();

    private static async Task RemoveAsync(
        ClientConfig config, ListedMember own, Terminal terminal, CancellationToken stop)
    {
        using var cluster = new Cluster(config, null, terminal);
        try
        {
            // After a timeout, the member may already be gone.
            var path = $"members/{own.Id}";
            await Retries.WhileAsync(
                () => MemberApi.ChangeAsync(cluster, terminal, HttpMethod.Delete, path, null, stop).OrNullIfNotFound(),
                MemberApi.MayBeTemporary, RetryInterval, RemovalTimeout, stop);
            terminal.Out.WriteLine($"Removed the server {own.Name} from the cluster");
        }
        catch (ApiException rejection) when (rejection.Status.Code == 409)
        {
            throw Refusal(own.Name, rejection.Message);
        }
    }

    private static UserException Refusal(string server, string reason) => new(
        $"nothing was deleted, because {server} cannot leave the cluster: {reason}",
        $"To delete its data anyway, add --data {SetupState.ServerDirectory}");
}
