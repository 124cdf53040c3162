using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Cli.Doctor;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Replica;
using ControlPlane.Replica.Offline;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Setup;

/// <summary>One run of <c>setup</c>. Each step does only what is missing, so it can stop anywhere.</summary>
internal sealed class HostSetup(SetupRequest request, Terminal terminal)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan ConnectTime = TimeSpan.FromSeconds(5);

    private readonly HostBinary _binary = HostBinary.OfProcess();
    private SetupState _host = null!;
    private Preflight _checks = null!;

    public async Task RunAsync(CancellationToken stop)
    {
        var token = await request.ReadTokenAsync(SetupState.Find(), terminal, stop);
        if (request.IsNewHost) request = await HostCopy.SetAsideAsync(request, token, terminal, stop);
        var saved = SetupState.Find();
        _host = await request.ResolveAsync(saved, token, terminal, stop);
        if (_host.PublicAddress is { } outside)
        {
            var reason = HostChecks.IsOwn(outside) ? "on a link of this host" : "on no link, and so needs NAT";
            terminal.Out.WriteLine($"Outside address, for visitors: {outside}, which is {reason}");
        }

        _checks = new Preflight(_host, request.IgnoresChecks, terminal);
        await _checks.CheckHostAsync(stop);

        // Before the state is saved, so that a copy of a host keeps the address that shows it to be one.
        if (saved is { IsRegistered: true, IsRestoring: false })
        {
            if (saved.IsServer) await RepairServerAsync(saved, token, stop);
            else await MoveNodeAsync(saved, stop);
        }

        // The `uninstall` of an earlier release leaves it, without the keys of its cluster.
        if (saved is null && File.Exists(SetupState.MemberRecordPath)) File.Delete(SetupState.MemberRecordPath);
        var restore = request.Restore is null ? null : request.Restore with { ReplacesServer = request.ReplacesServer };
        _host = await new RestoreSteps(_host, terminal).RestoreAsync(restore, stop);

        // Before any credential, so that a later run never takes a joining host for the first of a cluster.
        _host.Save();
        if (_host.IsServer) await SetUpServerHostAsync(token, stop);
        else await SetUpNodeHostAsync(token, stop);
    }

    /// <summary>Does the steps for the agent that a run on a server's host has postponed.</summary>
    public Task FinishUpgradeAsync(SetupState saved, Cluster local, CancellationToken stop)
    {
        _host = saved;
        _checks = new Preflight(_host, ignoresErrors: true, terminal);
        return SetUpAgentAsync(local, stop);
    }

    private async Task MoveNodeAsync(SetupState saved, CancellationToken stop)
    {
        if (request.Address is null) return;
        if (NodeCertificate.Open(_host, NodeCertificate.ServersOf(_host, request)) is not { } credentials) return;
        using var cluster = new Cluster(credentials.Config, null, terminal);
        try
        {
            await NodeMove.PermitAsync(_host, cluster, stop);
        }
        catch (Exception failure) when (failure is IOException or ApiException && saved.Address != _host.Address)
        {
            throw new UserException($"nothing was changed, because the cluster is unavailable: {failure.Message}. "
                + "If the servers have new addresses too, move them first, and add --join with the URL of one");
        }
    }

    /// <summary>Replaces or moves an existing server, as the flags ask.</summary>
    /// <exception cref="UserException">Also if the moved server keeps running, but has no quorum yet.</exception>
    private async Task RepairServerAsync(SetupState saved, JoinToken? token, CancellationToken stop)
    {
        if (request.Restore is { } restore)
        {
            if (!request.ReplacesServer) return;
            var keys = _host.HasCredentials ? await ObtainKeysAsync(token, stop) : null;
            var steps = new ServerReplacement(saved, _host, request, keys, terminal);
            _host = await steps.PrepareRestoreAsync(restore, stop);
            return;
        }

        var admin = await ObtainKeysAsync(token, stop);
        var replacement = new ServerReplacement(saved, _host, request, admin, terminal);
        if (request.ReplacesServer) _host = await replacement.RejoinAsync(stop);
        else if (saved.HasBeenMember && StoppedMember.ReadIds(SetupState.StoreDirectory) is null)
        {
            _host = await replacement.RequireAddedAsync(stop);
        }
        else if (request.Address is not null || _host.MovedFrom is not null)
        {
            var move = new ServerMove(saved, _host, request, admin, terminal);
            _host = await move.RunAsync(_binary, stop);
            if (move.Awaited.Count == 0) return;
            await StartWaitingAgentAsync();
            throw new UserException($"the move is not complete: the server runs at {_host.Address}, and waits for "
                + $"{string.Join(", ", move.Awaited)}. Start each or, if it has a new address too, run there:",
                $"  controlplane setup --node-ip ADDRESS --join https://{_host.ApiUrl.Authority}",
                "This host then finishes by itself");
        }
        else if (saved.Agent is not null)
        {
            await replacement.RequireMemberAsync(stop);
        }
    }

    // It registers the new address once there is a quorum.
    private async Task StartWaitingAgentAsync()
    {
        var agent = HostService.OfAgent(_host, _binary);
        if (agent.IsUpgrade) _host = _host with { IngressOutdatedSince = TimeProvider.System.GetUtcNow() };
        _host = (_host with { Agent = _host.Agent?.AsUnknown() }).Save();
        await agent.StartAsync(terminal);
        _host = (_host with { Agent = agent.Wanted }).Save();
    }

    private async Task SetUpServerHostAsync(JoinToken? token, CancellationToken stop)
    {
        var admin = await ObtainKeysAsync(token, stop);

        // Silent, because this server is expected to be down while it starts.
        using var local = new Cluster(admin with { Servers = [_host.ApiUrl] }, null, KnownServerViews.Silent);
        using var cluster = new Cluster(admin with { Servers = [.. _host.JoinUrls, _host.ApiUrl] }, null, terminal);
        var membership = new ServerMembership(_host, cluster, terminal, request.Timeout);
        var isJoining = _host is { Join: not null, Peers: null };
        if (isJoining)
        {
            await _checks.CheckPodRulesAsync(cluster, stop);
            await membership.RequireApprovalAsync(request.AcceptsChanges, stop);
            _host = (_host with { Peers = await membership.AddAsync(hasNode: false, stop) }).Save();
        }

        await StartServerAsync(local, stop);
        SetupState.RecordMembership();
        await new RestoreSteps(_host, terminal).DeleteLostNodesAsync(local, stop);

        // The server that this one joined through may be gone.
        var promotion = isJoining ? membership : new ServerMembership(_host, local, terminal, request.Timeout);
        if (_host.Peers is not null) await promotion.PromoteAsync(stop);
        var network = new NetworkSteps(_host, local, terminal);
        await network.SetEncryptionAsync(request.Encryption, stop);
        if (!isJoining) await _checks.CheckPodRulesAsync(local, stop);
        if (_host.Agent is null || request.ReplacesServer) await _checks.CheckSettingsAsync(local, stop);
        var upgrade = new UpgradeSteps(local, terminal);
        var isUpgrade = HostService.OfAgent(_host, _binary).IsUpgrade;
        if (await PostponeAgentAsync(upgrade, isUpgrade, local, stop)) return;
        await SetUpAgentAsync(local, stop);
        if (_host.IngressOutdatedSince is { } since && await upgrade.RestartIngressAsync(since, stop))
        {
            _host = (_host with { IngressOutdatedSince = null }).Save();
        }

        if (_host.IngressOutdatedSince is null) await UpgradeUnit.RemoveAsync();
        else await UpgradeUnit.InstallAsync(_binary.InstalledPath);
        await new FloatingSteps(network, local, terminal).RunAsync(request.FloatingAddress, request.Timeout, stop);
        PrintNextSteps(isUpgrade);
    }

    /// <returns>Whether the agent is left as it is.</returns>
    private async Task<bool> PostponeAgentAsync(
        UpgradeSteps upgrade, bool isUpgrade, Cluster local, CancellationToken stop)
    {
        if (!isUpgrade)
        {
            if (await upgrade.FindOlderServerAsync(stop) is not { } older) return false;
            terminal.Out.WriteLine($"The agent is left as it is, because the server at {older.Host} is of an earlier "
                + "release. Upgrade the other servers, and then run this command again");
            return true;
        }

        // After its restart, the server knows the others' releases only once they have connected.
        await Poll.UntilAsync(() => MemberApi.ListAsync(local, KnownServerViews.Silent, withBlobs: false, stop),
            listing => listing.Members.All(member => member.VersionLevel is not null),
            PollInterval, ConnectTime, TimeProvider.System, stop);
        var reason = await upgrade.FindOlderMemberAsync(stop) ?? await WaitForTurnAsync(local, stop);
        if (reason is null) return false;
        await UpgradeUnit.InstallAsync(_binary.InstalledPath);
        terminal.Out.WriteLine($"The agent is left as it is for now, because {reason}. This host upgrades it by itself "
            + $"afterward; see `{UpgradeUnit.LogCommand}`");
        if (request.PublicName is not null || request.FloatingAddress is not null || request.PublicAddress is not null)
        {
            terminal.Out.WriteLine("To apply the flags for addresses and names, run this command again then");
        }

        return true;
    }

    /// <returns>Why this host has not got its turn, or null.</returns>
    private async Task<string?> WaitForTurnAsync(Cluster local, CancellationToken stop)
    {
        var turn = new UpgradeTurn(local.Client, _host.Name);
        var holder = await turn.AcquireAsync(stop);
        if (holder is null || request.IgnoresChecks) return null;
        terminal.Out.WriteLine($"Waiting for {holder} to upgrade its agent …");
        holder = await Poll.UntilAsync(() => turn.AcquireAsync(stop),
            other => other is null, PollInterval, request.Timeout, TimeProvider.System, stop);
        return holder is null ? null : $"{holder} has not finished upgrading its agent; run `setup` there";
    }

    private async Task SetUpAgentAsync(Cluster local, CancellationToken stop)
    {
        await new NetworkSteps(_host, local, terminal).PublishAsync(request.PublicName, stop);

        // The backup may have another CA than the one that issued the node's certificate.
        var isRestored = request is { ReplacesServer: true, Restore: not null };
        var mustJoin = isRestored || await NodeCertificate.FindProblemAsync(_host, [_host.ApiUrl], stop) is not null;
        if (mustJoin) await JoinNodeAsync(local.Connection.Config, stop);
        var agent = HostService.OfAgent(_host, _binary);
        if (agent.IsUpgrade) _host = (_host with { IngressOutdatedSince = TimeProvider.System.GetUtcNow() }).Save();
        await StartAgentAsync(agent, local, stop);
        await new UpgradeTurn(local.Client, _host.Name).ReleaseAsync(stop);
        await LabelForIngressAsync(local, stop);
    }

    private async Task SetUpNodeHostAsync(JoinToken? token, CancellationToken stop)
    {
        var servers = NodeCertificate.ServersOf(_host, request);
        if (await NodeCertificate.FindProblemAsync(_host, servers, stop) is { } problem)
        {
            if (token is null)
            {
                throw new UserException($"the certificate of node {_host.Name} {problem}. Add --token-file, with a "
                    + $"token from `controlplane token create --node {_host.Name}`");
            }

            await JoinNodeAsync(await token.DiscoverAsync(string.Join(',', servers), stop), stop);
        }

        using var cluster = new Cluster(NodeCertificate.Open(_host, servers)!.Config, null, terminal);
        var agent = HostService.OfAgent(_host, _binary);

        // This also proves that --join is a server of the node's cluster, before the unit names it.
        var older = await new UpgradeSteps(cluster, terminal).FindOlderServerAsync(stop);
        if (older is not null && (_host.Agent is null || agent.IsUpgrade))
        {
            throw new UserException($"the server at {older.Host} is of an earlier release than this binary "
                + $"({Product.Version}). Upgrade all servers first, or use their binary");
        }

        await _checks.CheckPodRulesAsync(cluster, stop);
        await StartAgentAsync(agent, cluster, stop);
        var server = cluster.Connection.CurrentServer.Authority;
        terminal.Out.WriteLine($"Ready: {_host.Name} is a node of the cluster at https://{server}");
    }

    /// <returns>An administrator's configuration, with a certificate that this host has issued.</returns>
    private async Task<ClientConfig> ObtainKeysAsync(JoinToken? token, CancellationToken stop)
    {
        if (!_host.HasCredentials && (request.Join ?? _host.Join) is { } join)
        {
            var bootstrap = await token!.DiscoverAsync(join, stop);
            await ClusterKeys.FetchAsync(SetupState.ServerDirectory, _host.Name, bootstrap, stop);
            terminal.Out.WriteLine("Received the cluster's keys");
        }

        // Once the server runs, it maintains these files.
        if (!_host.IsRegistered || !File.Exists(SetupState.AdminKubeConfigPath))
        {
            AtomicFile.CreateDirectory(SetupState.ServerDirectory);
            var identity = PkiDirectory.OpenOrCreate(SetupState.ServerDirectory, [_host.Address], TimeProvider.System);
            AdminKubeConfig.Write(SetupState.AdminKubeConfigPath, [_host.ApiUrl, .. _host.JoinUrls], identity);
        }

        return KubeConfig.Load(SetupState.AdminKubeConfigPath).Resolve();
    }

    private async Task StartServerAsync(Cluster local, CancellationToken stop)
    {
        var server = HostService.OfServer(_host, _binary);
        if (server.IsOutdated)
        {
            await new UpgradeSteps(local, terminal).PrepareRestartAsync(_host, server.IsUpgrade, request, stop);
            _host = (_host with { Server = _host.Server!.AsUnknown() }).Save();
        }

        await server.StartAsync(terminal);
        _host = (_host with { Server = server.Wanted, ServerLevel = VersionLevel.Current }).Save();
        var hint = _host.Peers is null ? ""
            : $"The other servers must reach TCP port {SetupState.PeerPort} of {_host.Address}. ";
        await WaitAsync("the server", $"{hint}See `{server.LogCommand}`", async () =>
        {
            await local.Connection.FetchAsync(HttpMethod.Get, "/readyz", cancellationToken: stop);
            return true;
        }, stop);
    }

    private async Task StartAgentAsync(HostService agent, Cluster cluster, CancellationToken stop)
    {
        if (agent.IsOutdated) _host = (_host with { Agent = _host.Agent!.AsUnknown() }).Save();
        await agent.StartAsync(terminal);

        // The Node stays ready for a while after its agent has exited. The Lease has a time from this host's clock,
        // which may have been ahead.
        var startedAt = TimeProvider.System.GetUtcNow();
        await WaitAsync($"the node {_host.Name}", $"See `{agent.LogCommand}`", async () =>
        {
            var node = await cluster.Client.FindAsync<Node>(null, _host.Name, stop);
            var lease = await cluster.Client.FindAsync<Lease>("kube-node-lease", _host.Name, stop);
            return node is { IsReady: true } && node.Status.NodeInfo?.KubeletVersion == $"v{Product.Version}"
                && lease?.Spec.RenewTime > startedAt && lease.Spec.RenewTime <= TimeProvider.System.GetUtcNow();
        }, stop);
        if (request.PublicAddress is not null && _host.PublicAddress is null)
        {
            await new NetworkSteps(_host, cluster, terminal).RemoveExternalAddressAsync(stop);
        }

        await _checks.CheckTunnelAsync(cluster, stop);
        _host = (_host with { Agent = agent.Wanted }).Save();
    }

    private async Task JoinNodeAsync(ClientConfig bootstrap, CancellationToken stop)
    {
        // With the agent's own mode, since pods of other users have their files below it.
        Directory.CreateDirectory(SetupState.AgentDirectory);

        // A running agent has read its certificate at its start.
        _host = (_host with { Agent = _host.Agent?.AsUnknown() }).Save();
        await NodeCredentials.JoinAsync(
            SetupState.AgentDirectory, new NodeScope(_host.Name), bootstrap, TimeProvider.System, stop);
    }

    // Ingress nodes get the TLS keys. A server has them anyway, and a node's credential cannot set these labels.
    // The second withholds the keys from any certificate that a join token obtained for this name.
    private async Task LabelForIngressAsync(Cluster admin, CancellationToken stop)
    {
        if (_host.HasIngressLabel) return;
        var labels = new JsonObject { [BuiltInIngress.NodeLabel] = "true", [Node.ServerLabel] = "true" };
        var annotations = await new NetworkSteps(_host, admin, terminal).IngressAnnotationsAsync(stop);
        var metadata = new JsonObject { ["labels"] = labels, ["annotations"] = annotations };
        var key = new ResourceKey(Node.Resource, null, _host.Name);
        await admin.Client.MergePatchAsync(key, new JsonObject { ["metadata"] = metadata }, stop);
        _host = (_host with { HasIngressLabel = true }).Save();
    }

    private async Task WaitAsync(string subject, string remedy, Func<Task<bool>> isReady, CancellationToken stop)
    {
        terminal.Out.WriteLine($"Waiting for {subject} …");
        var lastError = "";
        if (await Poll.UntilAsync(CheckAsync, PollInterval, request.Timeout, TimeProvider.System, stop)) return;
        throw new UserException($"{subject} is not ready after {request.Timeout.TotalSeconds:0} s. {remedy}, and "
            + "run this command again", lastError.Split('\n', StringSplitOptions.RemoveEmptyEntries));

        async Task<bool> CheckAsync()
        {
            try
            {
                lastError = "";
                return await isReady();
            }
            catch (Exception failure) when (failure is IOException or ApiException)
            {
                lastError = failure.Message;
                return false;
            }
        }
    }

    private void PrintNextSteps(bool isUpgrade)
    {
        terminal.Out.WriteLine($"Ready: {_host.Name} is a server and a node, at {_host.Address}");
        if (isUpgrade)
        {
            terminal.Out.WriteLine("Once all hosts are upgraded, the version floor rises; see: controlplane status");
            return;
        }

        terminal.Out.WriteLine("To connect as the administrator, in a root shell:");
        terminal.Out.WriteLine($"  export KUBECONFIG={SetupState.AdminKubeConfigPath}");
        terminal.Out.WriteLine("To add a host, create a token here:");
        terminal.Out.WriteLine("  controlplane token create > token                  # for any number of nodes");
        terminal.Out.WriteLine("  controlplane token create --role server > token    # for one server");
        terminal.Out.WriteLine("Copy the file to that host, and run there:");
        terminal.Out.WriteLine($"  controlplane setup --join https://{_host.ApiUrl.Authority} --token-file token");
    }
}
