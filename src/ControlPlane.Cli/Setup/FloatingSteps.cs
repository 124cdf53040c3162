using ControlPlane.Agent;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Setup;

/// <summary>Sets the cluster's floating address, and waits until one node holds it. Can be repeated.</summary>
internal sealed class FloatingSteps(NetworkSteps network, Cluster cluster, Terminal terminal)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    // Longer than an election, before which nodes that do not hear each other are still standbys, and than an agent's
    // pause after an error.
    private static readonly TimeSpan StablePeriod = TimeSpan.FromSeconds(7);

    /// <param name="wanted">The value of <c>--floating-address</c>, or null.</param>
    /// <exception cref="UserException">The address is unusable, or a node cannot hold it.</exception>
    public async Task RunAsync(string? wanted, TimeSpan timeout, CancellationToken stop)
    {
        if (wanted is null) return;
        if (wanted == SetupRequest.None)
        {
            await network.SetAsync(ClusterFeature.Key, FloatingAddress.Setting, null, stop);
            terminal.Out.WriteLine("Floating address: none");
            return;
        }

        var current = (await cluster.Client.GetSettingsAsync(stop)).FloatingAddress;
        if (wanted != current && await FindObstacleAsync(wanted, stop) is { } obstacle)
        {
            throw new UserException($"--floating-address {wanted}: {obstacle}");
        }

        await network.SetAsync(ClusterFeature.Key, FloatingAddress.Setting, wanted, stop);
        terminal.Out.WriteLine("Waiting for the floating address …");
        var reports = await ReadStableReportsAsync(wanted, timeout, stop);
        var holders = reports.FindAll(one => one.Report is { IsHolder: true }).ConvertAll(one => one.Node);
        var problems = reports.FindAll(one => one.Report is not { Error: null })
            .ConvertAll(one => $"node {one.Node}: {one.Report?.Error ?? "no report; see its agent's log"}");
        if (reports.Count == 0) problems.Add($"no ready node has the label {BuiltInIngress.NodeLabel}=true");
        else if (holders.Count == 0) problems.Add("no node holds it; see `journalctl -t Keepalived_vrrp`");
        else if (holders.Count > 1) problems.Add("several nodes hold it; allow IP protocol 112 to 224.0.0.254 on each");
        if (problems.Count > 0)
        {
            throw new UserException($"the floating address {wanted} is set, but cannot fail over. Fix that and run "
                + "this command again, or use --floating-address none", [.. problems]);
        }

        terminal.Out.WriteLine($"Floating address: {wanted}, held by {holders[0]}. Point your DNS names at it");
    }

    private async Task<string?> FindObstacleAsync(string address, CancellationToken stop)
    {
        var nodes = await cluster.Client.ListAsync<Node>(new ListQuery(), stop);
        if (nodes.Find(node => node.Status.Addresses.Any(own => own.Address == address)) is { } owner)
        {
            return $"it belongs to node {owner.Metadata.Name}; choose an unused address";
        }

        return network.FindOtherVersion(nodes) ?? await HostAddresses.FindFloatingObstacleAsync(address, stop);
    }

    /// <summary>Returns the reports of the ready candidates once they stop changing, or at the timeout.</summary>
    private async Task<List<(string Node, FloatingReport? Report)>> ReadStableReportsAsync(
        string address, TimeSpan timeout, CancellationToken stop)
    {
        var time = TimeProvider.System;
        var changedAt = time.GetUptime();
        List<(string Node, FloatingReport? Report)> reports = [];
        await Poll.UntilAsync(IsStableAsync, PollInterval, timeout, time, stop);
        return reports;

        async Task<bool> IsStableAsync()
        {
            var before = reports;
            var nodes = await cluster.Client.ListAsync<Node>(new(null, FloatingAddress.CandidateSelector), stop);
            reports =
            [
                .. from node in nodes
                   where node.IsReady
                   let report = FloatingReport.Of(node)
                   select (node.Metadata.Name, report?.Address == address ? report : null),
            ];
            if (!reports.SequenceEqual(before)) changedAt = time.GetUptime();
            return reports.TrueForAll(one => one.Report is not null) && time.GetUptime() - changedAt >= StablePeriod;
        }
    }
}
