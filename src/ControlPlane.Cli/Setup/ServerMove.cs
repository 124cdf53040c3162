using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Replica;
using ControlPlane.Replica.Offline;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Setup;

/// <summary>Starts this host's server at another address, where it announces its move (ADR 247).</summary>
/// <param name="saved">The state before this run.</param>
/// <param name="host">The state with the new address.</param>
internal sealed class ServerMove(
    SetupState saved, SetupState host, SetupRequest request, ClientConfig admin, Terminal terminal)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    // Several times what peers need to notice that a server has stopped, and to elect a leader.
    private static readonly TimeSpan SilenceWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan AcceptanceWait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan UpdateTimeout = TimeSpan.FromSeconds(20);

    private readonly KnownServerViews _servers = new(admin);
    private readonly MemberRecord? _ids = StoppedMember.ReadIds(SetupState.StoreDirectory);
    private readonly string _former = host.MovedFrom ?? saved.Address;
    private List<ServerView> _views = [];
    private bool _othersHaveQuorum;

    /// <summary>The servers whose acceptance the move still needs. If there are any, there is no quorum.</summary>
    public List<string> Awaited { get; private set; } = [];

    /// <summary>Moves the server, if its address is new or not agreed. A failure leaves its unit as it was.</summary>
    /// <returns>The host's new state.</returns>
    public async Task<SetupState> RunAsync(HostBinary binary, CancellationToken stop)
    {
        if (host.MovedFrom is null && await _servers.TryReadAsync(host.ApiUrl, stop) is var own
            && own?.Listing.Members.Any(member => member.Move is not null) != true)
        {
            if (own?.Leader is not null) await PermitNodeAsync(own, stop);
            return host;
        }

        var server = HostService.OfServer(host, binary);
        if (saved.HoldsAddress)
        {
            using var running = _servers.Connect([saved.ApiUrl]);
            await new UpgradeSteps(running, terminal)
                .PrepareRestartAsync(host, server.IsUpgrade, request, stop);
        }

        await HostService.StopAsync("server");
        try
        {
            await RequireOwnAndSilentAsync(stop);
            await AnnounceAsync(host, stop);
        }
        catch
        {
            await HostService.ResumeAsync("server");
            throw;
        }

        await StartOrRevertAsync(server, stop);
        return (host with { Server = server.Wanted, MovedFrom = null }).Save();
    }

    private async Task RequireOwnAndSilentAsync(CancellationToken stop)
    {
        var urls = KnownServerViews.UrlsOf(saved, request);
        var all = await _servers.ReadUntilAsync(urls, views => !views.Exists(Hears), SilenceWait, stop);
        _views = all.FindAll(view => _ids is null || view.Listing.ClusterId == _ids.Cluster.ToString());
        if (_views.Find(Hears)?.Find(_ids!.Member) is { } original)
        {
            throw new UserException($"nothing was changed, because the server {host.Name} still responds at "
                + $"{original.PeerAddress}. {NodeMove.CopyRemedy}");
        }

        if (_views.Find(view => view.Leader is not null) is not { } current) return;
        if (_ids is not null && current.Find(_ids.Member) is null)
        {
            throw new UserException($"nothing was changed, because this host's server, member {_ids.Member}, was "
                + "removed from the cluster. For a new one, add --replace-server or, if another host has the name "
                + $"{host.Name}, run: controlplane setup --new-host");
        }

        // A leader that has just lost its quorum still lists itself.
        _othersHaveQuorum = current.Listing.Members.Count(UpgradeSteps.IsLiveVoter) > VoterCountOf(current) / 2;
        if (_othersHaveQuorum) await PermitNodeAsync(current, stop);
    }

    private static int VoterCountOf(ServerView view) => view.Listing.Members.Count(member => !member.IsLearner);

    private bool Hears(ServerView view) =>
        view.Find(_ids?.Member) is { UnreachableSince: null, State: not ListedMember.NotStarted }
        && view.Listing.ClusterId == _ids!.Cluster.ToString();

    private async Task PermitNodeAsync(ServerView through, CancellationToken stop)
    {
        using var cluster = _servers.Connect([through.Url]);
        await NodeMove.PermitAsync(host, cluster, stop);
    }

    private async Task AnnounceAsync(SetupState target, CancellationToken stop)
    {
        // A server that has never started has nothing to announce.
        var isRecorded = _ids is null;
        if (isRecorded)
        {
            var member = _ids?.Member.ToString() ?? FindUnstarted().Id;
            using var cluster = _servers.Connect(_views.Select(view => view.Url));
            await new ServerMembership(target, cluster, terminal, UpdateTimeout).UpdateAddressAsync(member, stop);
        }

        if (_ids is null) return;
        var seeds = request.JoinUrls.Select(url => $"{url.Host}:{SetupState.PeerPort}");
        try
        {
            StoppedMember.RequestMove(
                SetupState.StoreDirectory, target.PeerAddress, seeds, isRecorded, TimeProvider.System.GetUtcNow());
        }
        catch (UnusableDataDirectoryException unusable)
        {
            throw new UserException(unusable.Message);
        }
    }

    private ListedMember FindUnstarted() => _views.SelectMany(view => view.Listing.Members)
        .FirstOrDefault(member => member.Name == host.Name && member.State == ListedMember.NotStarted)
        ?? throw new UserException($"{SetupState.StoreDirectory} is empty or corrupt; add --replace-server");

    private async Task StartOrRevertAsync(HostService server, CancellationToken stop)
    {
        var unitPath = InstallCommand.UnitPathOf("server");
        var unit = File.Exists(unitPath) ? await File.ReadAllTextAsync(unitPath, CancellationToken.None) : null;
        var kubeconfig = await File.ReadAllTextAsync(SetupState.AdminKubeConfigPath, CancellationToken.None);
        try
        {
            (host with { Server = host.Server?.AsUnknown() }).Save();
            AdminKubeConfig.ReplaceServer(SetupState.AdminKubeConfigPath, SetupState.ApiUrlOf(_former), host.ApiUrl);
            await server.StartAsync(terminal);
            await WaitForPeersAsync(server, stop);
        }
        catch (Exception failure) when (failure is UserException or IOException or ApiException)
        {
            await HostService.StopAsync("server");
            if (unit is null) File.Delete(unitPath);
            else AtomicFile.Write(unitPath, unit, AtomicFile.WorldReadable, Durability.PowerLoss);
            AtomicFile.WriteSecret(SetupState.AdminKubeConfigPath, kubeconfig);
            (saved with { Server = saved.Server?.AsUnknown() }).Save();
            await Systemctl.RunAsync("daemon-reload");
            try
            {
                // Peers that have accepted the new address refuse the old one until it is announced again.
                await AnnounceAsync(saved, CancellationToken.None);
            }
            finally
            {
                await HostService.ResumeAsync("server");
            }

            throw;
        }
    }

    private async Task WaitForPeersAsync(HostService server, CancellationToken stop)
    {
        var time = TimeProvider.System;
        Task<ServerView?> ReadAsync() => _servers.TryReadAsync(host.ApiUrl, stop);
        var view = await Poll.UntilAsync(ReadAsync, one => one is not null, PollInterval, request.Timeout, time, stop);
        if (view is not null && _views.Count > 0)
        {
            // A quorum records the move by itself, however slow it is. Without one, the operator is needed.
            var timeout = _othersHaveQuorum ? request.Timeout : AcceptanceWait;
            view = await Poll.UntilAsync(
                ReadAsync, one => one is not null && Unconfirmed(one) is [], PollInterval, timeout, time, stop);
        }

        if (view is null)
        {
            throw new UserException($"the server does not start at {host.Address}, so its unit has {saved.Address} "
                + $"again. See `{server.LogCommand}`");
        }

        var unconfirmed = Unconfirmed(view);
        if (unconfirmed.Find(member => member.Move == ListedMember.MoveContested) is { } objector)
        {
            throw new UserException($"the server was not moved, because {objector.Name} knows {host.Name} at another "
                + $"address, or a later move of it. {NodeMove.CopyRemedy}");
        }

        Awaited = [.. unconfirmed.Select(member => member.Name).Order()];
        if (Awaited.Count > 0) return;
        terminal.Out.WriteLine($"Moved the server from {_former} to {host.Address}");
        if (view.Listing.Members.Count > 1) return;
        terminal.Out.WriteLine($"On each other node, run: controlplane setup --join https://{host.ApiUrl.Authority}");
        terminal.Out.WriteLine($"In kubeconfigs without a public name, replace {_former} with {host.Address}");
    }

    private List<ListedMember> Unconfirmed(ServerView own) => own.Find(_ids?.Member)?.Move is null ? []
        : [.. own.Listing.Members.Where(one => one is { IsLearner: false, Move: not null } && one.Name != host.Name)];
}
