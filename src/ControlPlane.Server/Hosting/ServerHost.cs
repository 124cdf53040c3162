using System.Diagnostics;
using System.Text.Json;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Apps.Running;
using ControlPlane.Apps.Versions;
using ControlPlane.Backups.Volumes;
using ControlPlane.Client.Logging;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Databases.Running;
using ControlPlane.Etcd.Hosting;
using ControlPlane.Health.Surveys;
using ControlPlane.PluginHosting;
using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Migrations;
using ControlPlane.Server.Migrations.Apps;
using ControlPlane.Server.Notifications;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Hosting;

/// <summary>
/// One server: the store, the API server and, while it is the leader, the controllers and the scheduler.
/// </summary>
internal sealed class ServerHost : IAsyncDisposable
{
    private readonly OpenedStore _opened;
    private readonly ApiServerHost _api;
    private readonly TaskSupervisor _tasks;
    private readonly MesosHost? _mesos;
    private readonly ServerBackups _backups;
    private readonly ServerAccess _access;
    private readonly ProblemSource _problems;
    private DashboardHost? _dashboard;
    private EtcdHost? _etcd;

    private ServerHost(OpenedStore opened, ApiServerHost api, PkiDirectory identity, ServerSettings settings,
        HeartbeatListener heartbeats, MesosHost? mesos, ConsoleLog log)
    {
        _opened = opened;
        _api = api;
        _mesos = mesos;
        Identity = identity;
        _backups = new ServerBackups(api, opened, settings, log);
        ServerMetrics.AddTo(api, settings, identity, _backups.Configuration, _backups.Directories);
        PluginHost NewPluginHost(ControllerContext context) => new(context, new PluginHostOptions(
            settings.DataDirectory, Url, () => identity.AuthorityPem, api.Tokens.IssueFor, () => identity.Changed));
        var nodes = NodeOptions.Of(settings.NodeLoss) with { Heartbeats = heartbeats, Pings = api.Pings };
        SchedulingLoop NewScheduler(ControllerContext context) => new(context)
        {
            UsageHalfLife = settings.Get(ServerFlags.UsageHalfLife),
        };
        List<Func<ControllerContext, IController>> others = [NewScheduler, _backups.UnlessHeld(NewPluginHost)];
        if (mesos is not null) others.Add(mesos.Endpoint.NewController);
        var surveys = new SurveyMonitor(stop => OwnSurvey.ReadAsync(Url, identity, stop), TimeProvider.System);
        _access = new ServerAccess(api, opened.Store, identity, surveys);
        others.Add(_backups.UnlessHeld(
            context => new NotificationController(context, _access, surveys, () => api.Kinds)));
        others.AddRange(_backups.ControllersOf(identity, log));
        others.Add(context => new DatabaseController(context, new DatabaseHooks(api).ExecAsync,
            () => new LeaderState(opened.Id, _backups.FailingArchives)));
        others.Add(_backups.UnlessHeld(context => new AppController(context, () => opened.Id)));
        var caches = new SharedCaches(api.Client, TimeProvider.System, log.For("controllers"));
        Task LeadAsync(long term, CancellationToken ended) => new ControllerRuntime(
            api.Client.InTerm(term),
            new ControllerOptions
            {
                CaCertificate = () => identity.AuthorityPem,
                NextKeyChange = () => identity.Changed,
                Nodes = nodes,
                IssueSecretToken = api.Tokens.IssueForSecretAsync,
                SignCertificate = identity.SignRequest,
            },
            logger: log.For("controllers"),
            others: [context => new ReleaseController(context), .. others])
        {
            Caches = caches,
            LatestRevision = () => api.Revision,
        }.RunAsync(ended);
        _tasks = new(log, TimeProvider.System);
        _problems = new(api, _access, surveys, _tasks);
        StartGcTasks();
        _backups.Start(_tasks);
        StartHealthTasks(settings.Name, surveys, log);
        _tasks.Every("suspect-pings", SuspectList.RefuteInterval, stopping => SuspectList.RefuteAsync(
            api.FindLocally(SuspectList.Key), api.Pings, api.Client, TimeProvider.System, stopping));
        _tasks.RunCritical("leader", new LeaderRunner(opened.Store, LeadAsync, log).RunAsync);
        _tasks.Run("standby", async stopping =>
        {
            await api.Ready.WaitAsync(stopping);
            await WarmStandby.RunAsync(caches, TimeProvider.System, log.For("controllers"), stopping);
        });
        new CertificateRenewal(identity, TimeProvider.System, log).Start(_tasks);
        new KeySync(settings.Name, identity, opened.Store).Start(_tasks);
        ServerUpgrade.Start(api, opened.Store, identity, _tasks, log.For("upgrade"));
    }

    public PkiDirectory Identity { get; }

    /// <summary>The in-process API client.</summary>
    public IResourceClient Client => _api.Client;

    /// <summary>The API's URL for clients on this host.</summary>
    public Uri Url => Addresses.ToClientUrl(_api.Addresses[0], "127.0.0.1");

    /// <summary>Creates an administrator's login link, or returns null if the dashboard is disabled.</summary>
    /// <param name="host">A name or address at which the browser reaches this host.</param>
    public Uri? NewDashboardLink(string host) =>
        _dashboard?.LinkFor(host, Identity.Dashboard.IssueAdministratorLink());

    /// <summary>The URL of the etcd API, or null if it is disabled.</summary>
    public Uri? EtcdUrl => _etcd?.Url;

    /// <summary>The URL of the Mesos scheduler API, or null if it is disabled.</summary>
    public Uri? MesosUrl => _mesos?.Url;

    /// <summary>Returns the time since this process started.</summary>
    public static TimeSpan SinceProcessStart()
    {
        using var process = Process.GetCurrentProcess();
        return TimeProvider.System.GetUtcNow() - process.StartTime.ToUniversalTime();
    }

    /// <summary>
    /// Starts a server and completes when its API is ready. In a multi-server cluster this waits for a leader, and logs
    /// if that is slow.
    /// </summary>
    /// <exception cref="UserException">
    /// A port is in use, or the data directory is unusable. The message gives the next step.
    /// </exception>
    public static async Task<ServerHost> StartAsync(
        ServerSettings settings, ConsoleLog log, CancellationToken cancellationToken)
    {
        string[] hosts = settings.Advertise is { } advertised ? [settings.Listen.Address.ToString(),
            advertised[..advertised.LastIndexOf(':')]] : [settings.Listen.Address.ToString()];
        if (settings.Find(ServerFlags.PublicListen) is { } second) hosts = [.. hosts, $"{second.Address}"];

        // Parallelize startup: preload the API server's code while opening the keys and the log.
        var loading = Task.Run(ApiServerHost.WarmUp, CancellationToken.None);
        var identity = OpenIdentity(settings, log, [.. hosts, settings.Ranges.ForNewCluster().ApiAddress]);
        var opened = await OpenedStore.OpenAsync(settings, identity, log.For("store"), cancellationToken);
        try
        {
            await loading;
            ServerHost? running = null;
            var heartbeats = new HeartbeatListener();
            var api = await ListenAsync(
                settings, identity, opened.Store, heartbeats, () => running, log, cancellationToken);
            try
            {
                var mesos = !settings.Has(ServerFlags.MesosListen) ? null
                    : await MesosHost.StartAsync(settings, api, identity, log, cancellationToken);
                var server = running = new ServerHost(opened, api, identity, settings, heartbeats, mesos, log);
                if (settings.Has(ServerFlags.EtcdListen) && opened.Member is { } member)
                {
                    server._etcd =
                        await EtcdEndpoint.StartAsync(settings, api, identity, member, log, cancellationToken);
                }

                await server.WaitUntilReadyAsync(log, cancellationToken);
                await server.StartDefaultQuotaAsync(settings, log.For("store"), cancellationToken);
                server.CertifyPublicHosts(settings.Advertise ?? $"{settings.Listen}");

                // Pods verify the cluster IP, and a server that has joined or was restored may lack the range's flag.
                var ranges = api.FindLocally(
                    new(ConfigMap.Resource, ClusterRanges.ConfigMapNamespace, ClusterRanges.ConfigMapName));
                if (ranges is not null) identity.AddHost(ClusterRanges.Read(ranges.Object("data")).ApiAddress);
                if (settings.Find(ServerFlags.DashboardListen) is { } listen)
                {
                    server._dashboard = await DashboardHost.StartAsync(listen, server._access,
                        server._problems.Watch, api, opened.Store, identity, log, cancellationToken);
                }

                return server;
            }
            catch
            {
                await (running?.DisposeAsync() ?? api.DisposeAsync());
                throw;
            }
        }
        catch
        {
            await opened.DisposeAsync();
            throw;
        }
    }

    /// <summary>Serves until canceled. Throws if a critical task fails.</summary>
    public async Task RunUntilAsync(CancellationToken cancellationToken)
    {
        var cancelled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = cancellationToken.Register(cancelled.SetResult);
        await await Task.WhenAny(
            cancelled.Task, _opened.Expelled, _tasks.WhenFailed, _api.WhenFailed, _etcd?.WhenFailed ?? cancelled.Task);
        ThrowIfExpelled();
    }

    private void StartHealthTasks(string name, SurveyMonitor surveys, ConsoleLog log)
    {
        _tasks.Run("health-survey", surveys.RunAsync);
        var quorum = new QuorumNotifier(
            name, () => _opened.Store.Leadership.Leader is not null, FindTarget, TimeProvider.System, log);
        _tasks.Every("quorum-notifications", QuorumNotifier.Interval, quorum.CheckAsync);

        NotificationTarget? FindTarget() => _backups.Configuration.IsHeld() ? null
            : NotificationTarget.Of(_api.FindLocally(NotificationTarget.Key)?.Deserialize(Secret.TypeInfo));
    }

    private async Task StartDefaultQuotaAsync(ServerSettings settings, ConsoleLog log, CancellationToken stop)
    {
        if (_opened.Member is not { } member) return;
        var quota = new DefaultQuota(
            member, ServerMemory.HeapBytes, settings.Has(ServerFlags.Quota), () => _api.Shares.UsedBytes, log);
        await quota.SyncAsync(stop);
        _tasks.Every("default-quota", DefaultQuota.Interval, quota.SyncAsync);
    }

    private void StartGcTasks()
    {
        _tasks.Run("idle-gc", token => IdleGc.RunAsync(dropCaches: null, token));
        _tasks.Run("small-heap-gc", SmallHeapGc.RunAsync);
        _tasks.Run("heap-gc", HeapGrowthGc.RunAsync);
    }

    private void CertifyPublicHosts(string advertised)
    {
        var addresses = new PublicAddresses(_opened.Store);
        var own = advertised[..advertised.LastIndexOf(':')];
        var certified = new HashSet<string>();
        _tasks.Every("public-hosts", TimeSpan.FromSeconds(1), () =>
        {
            foreach (var host in addresses.HostsOf(own).Where(host => !certified.Contains(host)))
            {
                Identity.AddHost(host);
                certified.Add(host);
            }
        });
    }

    // A removed member no longer replicates. A server that kept running would only appear healthy.
    private void ThrowIfExpelled()
    {
        if (_opened.Expelled is { IsCompletedSuccessfully: true, Result: var reason })
        {
            throw new UserException(reason);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _tasks.DisposeAsync();
        if (_dashboard is not null) await _dashboard.DisposeAsync();
        if (_mesos is not null) await _mesos.DisposeAsync();
        if (_etcd is not null) await _etcd.DisposeAsync();
        await _api.DisposeAsync();
        await _opened.DisposeAsync();
    }

    private async Task WaitUntilReadyAsync(ConsoleLog log, CancellationToken cancellationToken)
    {
        for (var timeout = TimeSpan.FromSeconds(1); ; timeout = TimeSpan.FromSeconds(5))
        {
            try
            {
                await Task.WhenAny(_api.Ready, _opened.Expelled).WaitAsync(timeout, cancellationToken);
                ThrowIfExpelled();
                await _api.Ready;
                return;
            }
            catch (TimeoutException)
            {
                var members = _opened.Store.Members.Select(member => $"{member.Name} ({member.PeerAddress})");
                log.LogInformation("waiting for a leader of {Members} …", string.Join(", ", members));
            }
        }
    }

    private static PkiDirectory OpenIdentity(ServerSettings settings, ConsoleLog log, string[] hosts)
    {
        var dataDirectory = settings.DataDirectory;
        try
        {
            return PkiDirectory.OpenOrCreate(
                dataDirectory, hosts, TimeProvider.System, settings.Find(ServerFlags.KeyFile), log);
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            throw new UserException($"cannot use {dataDirectory} as the data directory: {rejected.Message} Choose a "
                + "writable directory with --data.");
        }
    }

    private static async Task<ApiServerHost> ListenAsync(
        ServerSettings settings, PkiDirectory identity, IReplicatedStore store, HeartbeatListener heartbeats,
        Func<ServerHost?> running, ConsoleLog log, CancellationToken cancellationToken)
    {
        var second = settings.Find(ServerFlags.PublicListen);
        try
        {
            return await ApiServerHost.StartAsync(new ApiServerOptions
            {
                Listen = second is null ? [settings.Listen] : [settings.Listen, second],
                ServerCertificate = identity.Certificate,
                ClientTrust = identity.Trust,
                AuthorityPem = () => identity.AuthorityPem,
                FrontProxy = identity.FrontProxy,
                Nodes = identity.Nodes,
                Servers = settings.Etcd is null ? new ServerAuthority(identity, TimeProvider.System) : null,
                TokenKeys = () => identity.Keys.TokenKeys,
                Keys = new KeyAdministration(identity, store, TimeProvider.System),
                Oidc = settings.Oidc,
                DashboardLink = (host, caller) =>
                    running()?._dashboard?.LinkFor(host, identity.Dashboard.IssueLink(caller)),
                Problems = caller => running()?._problems.ReaderFor(caller)
                    ?? throw ApiErrors.ServiceUnavailable("the server is starting; try again"),
                EraseKeptVolume = (team, id, stop) => running()?._backups.Histories.EraseAsync(team, id, stop)
                    ?? throw ApiErrors.ServiceUnavailable("the server is starting; try again"),
                BackupHistories = (team, claim, stop) => running()?._backups.Histories.ListAsync(team, claim, stop)
                    ?? throw ApiErrors.ServiceUnavailable("the server is starting; try again"),
                NodeLoss = settings.NodeLoss,
                History = settings.Get(ServerFlags.History),
                ElectionTimeout = settings.ElectionTimeout,
                Ranges = settings.Ranges,
                InitialSettings = MigrationList.SettingsOfNewCluster(),
                OnHeartbeat = heartbeats.OnHeartbeat,
                AllowedOrigins = settings.Find(ServerFlags.AllowedOrigins) ?? [],
                Yaml = new YamlCodec(),
                CheckApp = AppSpecs.ProblemOf,
                Images = new(Path.Combine(settings.DataDirectory, "registry"))
                {
                    QuotaBytes = settings.FindValue(ServerFlags.RegistryQuota)
                        ?? ApiServer.Images.ImageRegistryOptions.QuotaFor(
                            new DriveInfo(Path.GetFullPath(settings.DataDirectory)).TotalSize),
                    NamespaceQuotaBytes = settings.FindValue(ServerFlags.RegistryNamespaceQuota),
                    PeerTls = identity.NewPeerTls,
                },
                PeerTls = identity.NewPeerTls,
                AdvertisedAddress = settings.Advertise,
                Logging = log.For("apiserver"),
                Audit = settings.Audit,
            }, store, cancellationToken);
        }
        catch (IOException taken) when (WebServers.IsPortInUse(taken))
        {
            var addresses = second is null ? $"{settings.Listen}" : $"{settings.Listen} or {second}";
            throw new UserException($"cannot listen on {addresses}: another process is using that port. "
                + "Choose another --listen (port 0 is any free port), or stop that process.");
        }
    }
}
