using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Backups;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Http;
using ControlPlane.Replica;

namespace ControlPlane.Cli.Setup;

/// <summary>The steps of docs/operations/upgrade.md that surround the restart of one host's daemons.</summary>
internal sealed class UpgradeSteps(Cluster cluster, Terminal terminal)
{
    private const string VersionMarker = "+controlplane-";

    /// <summary>Checks that the cluster can spare this host's server, saves a snapshot and moves the leader.</summary>
    /// <exception cref="UserException">
    /// The restart would cost the quorum, the binary is too old, or the upgrade is not approved.
    /// </exception>
    public async Task PrepareRestartAsync(SetupState host, bool isUpgrade, SetupRequest request, CancellationToken stop)
    {
        var name = host.Name;
        MemberListing listing;
        try
        {
            listing = await MemberApi.ListAsync(cluster, terminal, withBlobs: false, stop);
        }
        catch (ServerUnreachableException)
        {
            // The server is down, and the restart may be what repairs it.
            GoOnUnchecked();
            return;
        }

        if (listing.VersionFloor > VersionLevel.Current)
        {
            throw new UserException($"this binary supports version level {VersionLevel.Current}, and cannot open "
                + $"the data of a cluster whose floor is {listing.VersionFloor}; use a newer one");
        }

        if (listing.Members.FirstOrDefault(member => member.Role == "leader") is not { } leader)
        {
            GoOnUnchecked();
            return;
        }

        var problem = QuorumProblemOf(listing.Members, name);
        if (problem is not null && !request.IgnoresChecks) throw new UserException(problem);
        if (isUpgrade)
        {
            var accepted = await UpgradeApproval.RequireAsync(listing, cluster, request.AcceptsChanges, stop);
            foreach (var line in accepted) terminal.Out.WriteLine(line);
            SetSnapshotAside();
            await SnapshotDownload.SaveAsync(cluster, terminal, SetupState.SnapshotPath, stop);
            terminal.Out.WriteLine($"Saved a snapshot to {SetupState.SnapshotPath}");
        }

        if (leader.Name != name || !listing.Members.Any(member => member != leader && IsLiveVoter(member))) return;
        var next = await MemberApi.ChangeAsync(cluster, terminal, HttpMethod.Post, "move-leader", new(), stop);
        terminal.Out.WriteLine($"Moved the leadership to {next.Name}");

        void GoOnUnchecked()
        {
            // A replaced server has no data left to upgrade.
            if (!isUpgrade || request.ReplacesServer || host.ServerLevel >= VersionLevel.Current) return;
            if (!request.AcceptsChanges) throw UpgradeApproval.NotChecked();
            SetSnapshotAside();
            terminal.Out.WriteLine("No snapshot is saved, because this server is down or has no leader");
        }
    }

    /// <summary>Returns a reachable server of an earlier release than this binary, or null.</summary>
    public async Task<Uri?> FindOlderServerAsync(CancellationToken stop)
    {
        foreach (var url in await PublishedServers.ReadAsync(cluster.Connection, stop))
        {
            using var api = new ApiConnection(cluster.Connection.Config with { Servers = [url] }) { Guard = new() };
            try
            {
                var version = JsonNode.Parse(await api.FetchAsync(HttpMethod.Get, "/version", cancellationToken: stop));
                if (IsOlder(version.Text("gitVersion"), Product.Version)) return url;
            }
            catch (Exception down) when (down is IOException or ApiException)
            {
                terminal.Error.WriteLine($"warning: the version of {url.Authority} is unknown: {down.Message}");
            }
        }

        return null;
    }

    /// <summary>Returns why an agent of this release must wait, or null. Also servers that are down count.</summary>
    public async Task<string?> FindOlderMemberAsync(CancellationToken stop)
    {
        if (await FindOlderServerAsync(stop) is { } url) return $"the server at {url.Host} is of an earlier release";
        return OlderMemberOf(await MemberApi.ListAsync(cluster, terminal, withBlobs: false, stop));
    }

    /// <summary>The same, by each member's last known level. A server forgets those when it restarts. Pure.</summary>
    internal static string? OlderMemberOf(MemberListing listing)
    {
        if (listing.VersionFloor >= VersionLevel.Current) return null;
        var member = listing.Members.FirstOrDefault(
            one => one.State != ListedMember.NotStarted && !(one.VersionLevel >= VersionLevel.Current));
        if (member is null) return null;
        return member.VersionLevel is null ? $"the server {member.Name} has not reported its release"
            : $"the server {member.Name} is of an earlier release";
    }

    /// <summary>Restarts the ingress proxy, if there is one, once its ready nodes run this version.</summary>
    /// <param name="outdatedSince">A later restart, as by another host, makes this one unnecessary.</param>
    /// <returns>False if the restart is still due.</returns>
    public async Task<bool> RestartIngressAsync(DateTimeOffset outdatedSince, CancellationToken stop)
    {
        var key = new ResourceKey(DaemonSet.Resource, BuiltInIngress.Namespace, BuiltInIngress.Name);
        if (await cluster.Client.FindAsync(key, stop) is not { } proxy) return true;
        var last = proxy.ToDocument().Text("spec", "template", "metadata", "annotations", AppVersion.RestartAnnotation);
        if (DateTimeOffset.TryParse(last, CultureInfo.InvariantCulture, out var at) && at > outdatedSince) return true;
        var path = $"/api/v1/nodes?labelSelector={Uri.EscapeDataString($"{BuiltInIngress.NodeLabel}=true")}";
        var nodes = JsonNode.Parse(await cluster.Connection.FetchAsync(HttpMethod.Get, path, cancellationToken: stop));
        if (nodes.Items("items").Any(HasOtherAgent))
        {
            terminal.Out.WriteLine("The ingress proxy is restarted once all its nodes are upgraded");
            return false;
        }

        var now = Timestamps.Format(TimeProvider.System.GetUtcNow());
        var metadata = new JsonObject { ["annotations"] = new JsonObject { [AppVersion.RestartAnnotation] = now } };
        var spec = new JsonObject { ["template"] = new JsonObject { ["metadata"] = metadata } };
        await cluster.Client.MergePatchAsync(key, new JsonObject { ["spec"] = spec }, stop);
        terminal.Out.WriteLine("Restarting the ingress proxy, one node at a time");
        return true;
    }

    /// <summary>Returns why a server must not stop now, or null. One or two voters can never spare one. Pure.</summary>
    internal static string? QuorumProblemOf(IReadOnlyList<ListedMember> members, string name)
    {
        var voters = members.Where(member => !member.IsLearner).ToList();
        var others = voters.FindAll(voter => voter.Name != name);
        if (voters.Count < 3 || others.Count == voters.Count) return null;
        if (others.Count(IsLiveVoter) > voters.Count / 2) return null;
        var down = string.Join(", ", others.Where(voter => !IsLiveVoter(voter)).Select(voter => voter.Name));
        return $"restarting {name} would cost the cluster its quorum, because it cannot reach {down}. Upgrade one "
            + "server at a time, or add --ignore-checks";
    }

    /// <summary>Compares releases, so a development build counts as the release that it leads to. Pure.</summary>
    /// <param name="gitVersion">From a server's <c>/version</c>.</param>
    internal static bool IsOlder(string gitVersion, string own)
    {
        var text = gitVersion.Split(VersionMarker) is [_, var product] ? product.Split('-')[0] : "";
        return !Version.TryParse(text, out var release) || release < Version.Parse(own.Split('-')[0]);
    }

    // A node that is down must not keep the others' proxies, and with them the version floor, on the old release.
    private static bool HasOtherAgent(JsonObject node)
    {
        var ready = node.Items("status", "conditions").FirstOrDefault(condition => condition.Text("type") == "Ready");
        return ready.Text("status") == "True"
            && node.Text("status", "nodeInfo", "kubeletVersion") != $"v{Product.Version}";
    }

    // The file of an earlier upgrade must not pass for this one's, and a rollback must not replace this one's.
    private static void SetSnapshotAside()
    {
        if (!File.Exists(SetupState.SnapshotPath)) return;
        AtomicFile.Publish(SetupState.SnapshotPath, SetupState.PreviousSnapshotPath, Durability.PowerLoss);
    }

    internal static bool IsLiveVoter(ListedMember member) =>
        member is { IsLearner: false, State: ListedMember.Reachable, DiskFull: not true };
}
