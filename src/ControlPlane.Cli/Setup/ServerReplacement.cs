using System.Globalization;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Cli.Backups;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Setup;

/// <summary>Gives this host a new server, and keeps its agent's data (ADR 247). Each step can be repeated.</summary>
/// <param name="saved">The state before this run.</param>
/// <param name="admin">Null if the host has lost its keys.</param>
internal sealed class ServerReplacement(
    SetupState saved, SetupState host, SetupRequest request, ClientConfig? admin, Terminal terminal)
{
    private const string RestoreFlags = "--replace-server --restore BACKUP --identity KEY";

    // Longer than an election, and than servers that have just started need to connect.
    private static readonly TimeSpan QuorumWait = TimeSpan.FromSeconds(10);

    private KnownServerViews Servers => field ??= new(admin!);

    private IEnumerable<Uri> OtherUrls => KnownServerViews.UrlsOf(saved, request).Where(url => url != host.ApiUrl);

    /// <summary>Returns a name for data that is set aside now.</summary>
    public static string StampedName(string prefix) =>
        $"{prefix}-{TimeProvider.System.GetUtcNow().ToString("yyyyMMdd-HHmmss-fff", CultureInfo.InvariantCulture)}";

    /// <summary>For a plain run on an empty store: continues only if the host was added again.</summary>
    /// <returns>The host's new state.</returns>
    public async Task<SetupState> RequireAddedAsync(CancellationToken stop)
    {
        var views = await Servers.ReadAsync(OtherUrls, stop);
        if (views.Find(view => view.Listing.Members.Any(IsAddedForHost)) is { } added)
        {
            return host with { Peers = MemberApi.JoinListOf(added.Listing), MovedFrom = null };
        }

        throw new UserException($"{SetupState.StoreDirectory} is empty or corrupt, but {host.Name} has been a server. "
            + "To give it a new one and keep the volumes, run: controlplane setup --replace-server",
            $"If it was the only server, use: controlplane setup {RestoreFlags}");
    }

    /// <summary>For a plain run whose server does not work: stops if the cluster has removed that.</summary>
    public async Task RequireMemberAsync(CancellationToken stop)
    {
        if (await Servers.TryReadAsync(host.ApiUrl, stop) is { Leader: not null }) return;
        if (SetupState.MemberIds is not { } own) return;
        var views = await Servers.ReadAsync(OtherUrls, stop);
        var current = views.FindAll(view => HasQuorum(view) && view.Listing.ClusterId == own.Cluster?.ToString());
        if (current.Count == 0 || current.Exists(view => view.Find(own.Member) is not null)) return;
        throw new UserException($"the server of {host.Name} was removed from the cluster. To bring this host back, "
            + "run: controlplane setup --replace-server",
            "If another host has taken its place, run: controlplane uninstall --delete-data");
    }

    /// <summary>Replaces the member with a learner, and sets the store aside.</summary>
    /// <returns>The host's new state, with which its server joins.</returns>
    public async Task<SetupState> RejoinAsync(CancellationToken stop)
    {
        var views = await Servers.ReadUntilAsync(OtherUrls, all => all.Exists(HasQuorum), QuorumWait, stop);
        var view = views.Find(HasQuorum) ?? throw new UserException(
            $"nothing was changed, because no other servers of {host.Name} respond with a quorum and a leader. Start "
                + "them, or name one with --join URL",
            "If only a minority is left, see `controlplane member force-new-cluster --help`",
            $"If there are none, use: controlplane setup {RestoreFlags}");
        var own = FindOwn(view);
        using var cluster = Servers.Connect(views.Where(HasQuorum).Select(one => one.Url));
        var membership = new ServerMembership(host, cluster, terminal, request.Timeout);
        await membership.RequireApprovalAsync(request.AcceptsChanges, stop);
        await NodeMove.PermitAsync(host, cluster, stop);
        await HostService.StopAsync("server");
        try
        {
            if (own is not null) await membership.RemoveAsync(own, stop);
        }
        catch
        {
            await HostService.ResumeAsync("server");
            throw;
        }

        SetAside("store");
        var peers = await membership.AddAsync(hasNode: true, stop);
        UpdateKubeConfig();
        return (host with { Peers = peers, MovedFrom = null, Server = host.Server?.AsUnknown() }).Save();
    }

    /// <summary>Sets the server's files aside, so that a restore makes it the only one of a new cluster.</summary>
    /// <returns>The host's new state.</returns>
    public async Task<SetupState> PrepareRestoreAsync(RestoreRequest restore, CancellationToken stop)
    {
        var urls = KnownServerViews.UrlsOf(saved, request);
        var views = admin is null ? [] : await Servers.ReadAsync(urls, stop);
        var works = views.Exists(view => view.Url == host.ApiUrl && view.Leader is not null);
        if (works && restore.Backup == host.Backup)
        {
            if (!BackupRestore.IsLocation(restore.Backup)) return host;
            throw new UserException($"nothing was changed, because this server was restored from {host.Backup} before, "
                + "and is running. To discard what it has and restore again, first stop every server",
                "To finish the earlier restore, run: controlplane setup");
        }

        var running = admin is null
            ? await KnownServerViews.FindListeningAsync(OtherUrls, stop)
            : views.Find(view => view.Url != host.ApiUrl || works)?.Url;
        if (running is not null)
        {
            throw new UserException($"nothing was changed, because the server at {running.Host} is running, and a "
                + "restore creates a second cluster. Omit --restore or, to discard what it has, stop every server");
        }

        // Before anything changes, since a wrong path is the likeliest mistake.
        AgeKeys.ReadFile("--identity", restore.Identity);
        await HostService.StopAsync("server");
        var restoring = host with { Join = null, Peers = null, MovedFrom = null, Server = host.Server?.AsUnknown() };
        SetAside("store", BackupArchive.Registry, BackupArchive.Pki);
        return (restoring with { Backup = restore.Backup, IsRestoring = true }).Save();
    }

    private bool IsAtHost(ListedMember member) => member.Name == host.Name && member.PeerAddress == host.PeerAddress;

    private bool IsAddedForHost(ListedMember member) => IsAtHost(member) && member.State == ListedMember.NotStarted;

    private bool HasQuorum(ServerView view)
    {
        var voters = view.Listing.Members.Where(member => !member.IsLearner).ToList();
        var liveOthers = voters.Count(voter => voter.Name != host.Name && UpgradeSteps.IsLiveVoter(voter));
        return view.Leader is not null && liveOthers > voters.Count / 2;
    }

    /// <summary>Returns the member to remove, or null if that is done.</summary>
    private ListedMember? FindOwn(ServerView view)
    {
        var id = SetupState.MemberIds?.Member;
        var listed = view.Find(id) ?? view.Listing.Members.FirstOrDefault(member => member.Name == host.Name);
        if (listed is null || (IsAddedForHost(listed) && listed.Id != id.ToString())) return null;
        var isHere = listed.PeerAddress == saved.PeerAddress && saved.HoldsAddress;
        if (isHere && (id is null || listed.Id == id.ToString())) return listed;
        throw new UserException($"nothing was changed, because the server {listed.Name} at {listed.PeerAddress} may "
            + $"be another host's. {NodeMove.CopyRemedy}",
            $"If that server is gone for good, first run on another: controlplane member remove {listed.Id}");
    }

    private void UpdateKubeConfig()
    {
        if (host.Address == saved.Address) return;
        AdminKubeConfig.ReplaceServer(SetupState.AdminKubeConfigPath, saved.ApiUrl, host.ApiUrl);
    }

    private void SetAside(params string[] names)
    {
        if (Directory.Exists(SetupState.ServerDirectory)) SetupState.RecordMembership();
        var paths = names.Select(name => Path.Combine(SetupState.ServerDirectory, name))
            .Where(Directory.Exists).ToList();
        if (paths.Count == 0) return;
        var kept = Path.Combine(SetupState.ServerDirectory, StampedName("replaced"));
        AtomicFile.CreateDirectory(kept);
        foreach (var path in paths) AtomicFile.PublishDirectory(path, Path.Combine(kept, Path.GetFileName(path)));
        terminal.Out.WriteLine($"Moved the old server's files to {kept}; delete it once the cluster is healthy");
    }
}
