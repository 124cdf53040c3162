using System.CommandLine;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Health.Surveys;
using ControlPlane.Replica;
using ControlPlane.Server.Migrations;

namespace ControlPlane.Cli.Setup;

/// <summary>Decides whether the first server of a cluster may start this release (ADR 261).</summary>
internal static class UpgradeApproval
{
    private const string Flag = "--accept-changes";

    public static Option<bool> CreateOption() => new(Flag)
    {
        Description = "Upgrade although existing work is affected. Without it, setup lists the effects and stops.",
    };

    /// <summary>Returns the effects to print. The upgrade of a further server has none.</summary>
    /// <exception cref="UserException">The cluster is too old to roll, or its work would be affected.</exception>
    public static async Task<List<string>> RequireAsync(
        MemberListing listing, Cluster cluster, bool isAccepted, CancellationToken stop)
    {
        if (HasBegun(listing)) return [];
        var servers = await SurveyReader.ReadServersAsync(cluster.Connection, stop);
        return await RequireAsync(listing, cluster.Client, servers, isAccepted, stop);
    }

    /// <inheritdoc cref="RequireAsync(MemberListing, Cluster, bool, CancellationToken)"/>
    public static async Task<List<string>> RequireAsync(MemberListing listing, IResourceClient client,
        IReadOnlyList<Surveyed> servers, bool isAccepted, CancellationToken stop)
    {
        if (HasBegun(listing)) return [];
        var found = await UpgradeCheck.FindAsync(client, servers, stop);
        var findings = found.Select(one => one.Finding);
        List<string> effects = [.. findings.SelectMany(one => (string[])[one.Problem, $"  before it: {one.Remedy}"])];
        if (await FindTooOldAsync(listing, client, stop) is { } part)
        {
            throw new UserException($"{part} is of a release before {ReleaseVersions.Previous}, which cannot run "
                + "beside this one. Nothing was changed. Upgrade the cluster while it is stopped; pods keep running:",
                [.. StoppedSteps(), .. effects]);
        }

        if (isAccepted || !found.Exists(one => one.NeedsApproval)) return effects;
        throw new UserException(
            $"the upgrade would affect existing work, so nothing was changed. To go on, add {Flag}", [.. effects]);
    }

    /// <summary>Returns the error for a server through which the cluster cannot be checked.</summary>
    public static UserException NotChecked() => new(
        "this host's server is down or has no leader, so nothing was checked, saved or changed. Upgrade a running "
        + $"server first. Add {Flag} if one is upgraded already, or you upgrade a stopped cluster");

    private static bool HasBegun(MemberListing listing) =>
        listing.Members.Any(member => member.VersionLevel >= VersionLevel.Current);

    private static async Task<string?> FindTooOldAsync(
        MemberListing listing, IResourceClient client, CancellationToken stop)
    {
        var server = listing.Members.FirstOrDefault(member => member.VersionLevel < VersionLevel.Previous);
        if (server is not null) return $"the server {server.Name}";
        var nodes = await client.ListAsync<Node>(ListQuery.All, stop);
        var node = nodes.Find(one =>
            one.IsReady && ReleaseVersions.IsBefore(one.Status.NodeInfo?.KubeletVersion, ReleaseVersions.Previous));
        return node is null ? null : $"the agent on {node.Metadata.Name}";
    }

    private static string[] StoppedSteps() =>
    [
        "1. Save the only way back: controlplane snapshot save before-upgrade.snapshot",
        "2. On every host: systemctl stop controlplane-agent. Then on every server: systemctl stop controlplane-server",
        "3. On every server, add CONTROLPLANE_NODE_MONITOR_GRACE_PERIOD=1h to "
            + $"{InstallCommand.EnvironmentPathOf("server")}, so that no node counts as lost",
        $"4. On all servers at the same time, run the new binary's `setup {Flag}`. Then run `setup` on the other hosts",
        "5. On one server at a time, remove that line, and run `controlplane setup`",
        "6. If the cluster was of 0.2, delete the ingress proxy's pods, which cannot hand their ports over",
    ];
}
