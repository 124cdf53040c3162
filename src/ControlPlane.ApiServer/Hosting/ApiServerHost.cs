using System.Collections.Immutable;
using System.Net.WebSockets;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Aggregation;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Backends;
using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Discovery;
using ControlPlane.ApiServer.Filters;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Identities;
using ControlPlane.ApiServer.Images;
using ControlPlane.ApiServer.Limits;
using ControlPlane.ApiServer.Live;
using ControlPlane.ApiServer.Logs;
using ControlPlane.ApiServer.Oidc;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Proxying;
using ControlPlane.ApiServer.Sessions;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Telemetry;
using ControlPlane.ApiServer.Usage;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>A running API server.</summary>
public sealed class ApiServerHost : IAsyncDisposable
{
    private readonly WebApplication _app;
    private readonly ApiPipeline _pipeline;
    private readonly TaskSupervisor _tasks;
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ExecEndpoint _exec;
    private readonly AgentSessions _sessions;
    private readonly Authenticator _authenticator;
    private bool _isStopped;

    private ApiServerHost(
        WebApplication app,
        ApiPipeline pipeline,
        TaskSupervisor tasks,
        Bootstrap bootstrap,
        IPodLogs logs,
        AgentSessions sessions,
        IdentityServices identities,
        Aggregator aggregator,
        IReadOnlyList<Uri> addresses,
        ImageRegistry? images)
    {
        _app = app;
        _pipeline = pipeline;
        _tasks = tasks;
        _exec = new(sessions, tasks.Stopping);
        _sessions = sessions;
        _authenticator = identities.Authenticator;
        Addresses = addresses;
        Client = new InProcessClient(pipeline) { ExtensionsOf = aggregator.ExtensionsOf };
        Logs = logs;
        Tokens = identities.Issuer;
        Revocations = identities.Revocations;
        Oidc = identities.Oidc;
        Images = images;
        tasks.RunCritical("watch-feeds", pipeline.Feeds.Completion.WaitAsync);
        Revocations.Start(tasks);
        images?.Start(tasks);
        tasks.Every("event-trimmer", EventTrimmer.Interval, new EventTrimmer(pipeline.Context.Store, Shares).TrimAsync);
        tasks.RunOnce("bootstrap", async stopping =>
        {
            await bootstrap.RunAsync(stopping);
            tasks.Run("server-endpoints", bootstrap.MaintainEndpointsAsync);
            tasks.Run("apiservice-availability", aggregator.Monitor.RunAsync);
            _ready.SetResult();
        });
    }

    /// <summary>The page at <c>/metrics</c>, to which the process can add its own.</summary>
    public required MetricsPage Metrics { get; init; }

    /// <summary>See <see cref="ApiServerOptions.Audit"/>.</summary>
    public AuditLog? Audit => _pipeline.Audit;

    public required IAgentPings Pings { get; init; }

    public TokenIssuer Tokens { get; }

    /// <summary>Null without <see cref="ApiServerOptions.Images"/>.</summary>
    public ImageRegistry? Images { get; }

    public Revocations Revocations { get; }

    public OidcProvider? Oidc { get; }

    /// <summary>The listen addresses, with the ports that were actually bound.</summary>
    public IReadOnlyList<Uri> Addresses { get; }

    /// <summary>The API client for in-process components.</summary>
    public InProcessClient Client { get; }

    /// <summary>Why this server cannot confirm that its state is current, or null if it can.</summary>
    public string? StaleReason => _pipeline.Context.Staleness.Reason;

    /// <summary>The latest revision that this server has applied.</summary>
    public long Revision => _pipeline.Context.Store.Latest.Revision.Value;

    /// <summary>The highest version level whose formats may be written.</summary>
    internal int VersionFloor => _pipeline.Context.Versions.Floor;

    /// <summary>The cluster's settings, as far as this server has applied them.</summary>
    internal ClusterSettings Settings => _pipeline.Context.Store.Latest.Settings();

    /// <summary>Authorizes users of in-process components, such as the dashboard.</summary>
    public IAuthorizer Authorizer => _pipeline.Authorizer;

    /// <summary>The range of revisions at which this server can serve a list.</summary>
    public (long Oldest, long Newest) Revisions
    {
        get
        {
            var latest = _pipeline.Context.Store.Latest;
            return (latest.Floor.Value, latest.Revision.Value);
        }
    }

    /// <summary>The resources currently served, including custom resources.</summary>
    public ResourceRegistry Kinds => _pipeline.Context.Kinds.Latest;

    /// <summary>Reads the logs of pods whose agents are connected.</summary>
    public IPodLogs Logs { get; }

    /// <summary>Reads the usage history of all namespaces and nodes, without authorization.</summary>
    public IUsageHistory UsageHistory { get; private init; } = null!;

    private AgentConnections Agents { get; init; } = null!;

    /// <summary>Reads the log history in process, without authorization.</summary>
    internal ILogHistory LogHistory { get; private init; } = null!;

    /// <summary>Completes when the system namespaces, priority classes and server addresses are in the store.</summary>
    public Task Ready => Task.WhenAny(_ready.Task, WhenFailed).Unwrap();

    /// <summary>Faults if the server cannot go on, in which case the process must exit.</summary>
    public Task WhenFailed => _tasks.WhenFailed;

    internal StoreShares Shares => _pipeline.Context.Shares;

    internal StreamLimiter Streams => _pipeline.Streams;

    internal BackendClient Backends => _pipeline.Context.Backends;

    /// <summary>
    /// Completes when the server is listening. The store may not have a leader yet; <see cref="Ready"/> waits for that.
    /// </summary>
    /// <param name="store">Not owned by the host, and must outlive it.</param>
    public static async Task<ApiServerHost> StartAsync(
        ApiServerOptions options, IReplicatedStore store, CancellationToken cancellationToken)
    {
        var logging = options.Logging ?? NullLoggerFactory.Instance;
        var tasks = new TaskSupervisor(logging.CreateLogger<ApiServerHost>(), options.Time);
        // Initializing the kinds and Kestrel takes about equally long, so do both in parallel.
        var preparing = Task.Run(() => PreparePipeline(options, store), cancellationToken);
        var app = KestrelSetup.Build(options, preparing, logging, tasks.Stopping);
        var metrics = new MetricsPage("ControlPlane.Wal", "ControlPlane.Controllers");
        var pipeline = await preparing;
        metrics.AddPipeline(pipeline);
        metrics.AddTaskFailures(TaskSupervisor.FailureCounts);
        try
        {
            // Assigned once the server is listening; only requests read it.
            var advertised = options.AdvertisedAddress ?? "";
            var bootstrap = new Bootstrap(pipeline, () => advertised, options.Ranges, logging.CreateLogger<Bootstrap>())
            {
                InitialSettings = options.InitialSettings,
            };
            var connections =
                new AgentConnections(options.Time, options.NodeLoss.GracePeriod) { OnHeartbeat = options.OnHeartbeat };
            AddAgentMetrics(metrics, connections);
            var agents = new AgentStreamEndpoint(connections, tasks.Stopping);
            var logs = new AgentLogs(pipeline, connections);
            var sessions = new AgentSessions(pipeline, connections, options.Time, tasks.Stopping);
            var identities = new IdentityServices(
                store, options.Tokens, options.Nodes, options.TokenKeys, options.ClientTrust,
                options.Oidc is { } oidc ? new(oidc, options.Time, logging.CreateLogger("oidc")) : null, options.Time,
                options.Servers);
            var aggregator = new Aggregator(
                pipeline, options.FrontProxy, options.AuthorityPem, logging.CreateLogger<Aggregator>(), tasks.Stopping);
            var images = options.Images is null ? null
                : new ImageRegistry(options.Images, pipeline, logging.CreateLogger<ImageRegistry>(), tasks.Stopping);
            images?.AddTo(metrics);
            var middleware = Compose(
                options, store, pipeline, bootstrap, () => advertised, logging, connections, logs, sessions,
                identities, aggregator, metrics, images, tasks.Stopping);
            UseFilters(app, middleware);
            if (images is not null) app.Use(images.Router.InvokeAsync);
            UseAgentEndpoints(app, agents, sessions, new RelayEndpoint(connections, sessions, store, tasks.Stopping));
            UseLiveEndpoints(app, logs);

            await app.StartAsync(cancellationToken);
            var bound = app.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!.Addresses;
            var addresses = bound.Select(address => new Uri(address)).ToList();
            if (advertised.Length == 0) advertised = addresses[0].Authority;
            var coordinator = new RelayCoordinator(
                connections, pipeline.Context, options.PeerTls, logging.CreateLogger<RelayCoordinator>());
            tasks.Run("relay-coordinator", stopping => coordinator.RunAsync(() => bootstrap.IsDone, stopping));
            MonitorStaleness(pipeline.Context.Staleness, options.ElectionTimeout, tasks, logging);
            return new ApiServerHost(
                app, pipeline, tasks, bootstrap, logs, sessions, identities, aggregator, addresses, images)
            {
                Metrics = metrics,
                Pings = connections,
                Agents = connections,
                LogHistory = new LogHistoryReader(pipeline, connections),
                UsageHistory = new UsageHistoryReader(pipeline, connections),
            };
        }
        catch
        {
            // Clean up after a failed start, for example when the port is in use.
            await app.DisposeAsync();
            await pipeline.DisposeAsync();
            metrics.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Preloads and JIT-compiles the startup code, which dominates startup time. Optional; call it on an idle thread
    /// while the store opens.
    /// </summary>
    public static void WarmUp()
    {
        _ = KindTable.RulesOf(Namespace.Resource);
        var options = new ApiServerOptions { Listen = [] };
        var never = new TaskCompletionSource<ApiPipeline>();
        using var app = KestrelSetup.Build(options, never.Task, NullLoggerFactory.Instance, CancellationToken.None);
        _ = app.Services.GetRequiredService<IServer>();
    }

    /// <summary>
    /// Returns the user who wrote a revision, or null if the write is too old or went through another server.
    /// </summary>
    public string? WriterOf(long revision) => _pipeline.Writers.Find(revision);

    /// <summary>Returns a node's free space for local volumes, or null if its agent does not report it.</summary>
    public async Task<long?> ReadVolumesFreeBytesAsync(string node, CancellationToken cancellationToken)
    {
        var usage = await UsageMetrics.CollectAsync(
            Agents, [node], _pipeline.Context.Time, cancellationToken, includesAgent: true);
        return usage.FindAgent(node)?.VolumesFreeBytes;
    }

    /// <summary>Runs a session of the server itself with a node's agent. It is not authorized.</summary>
    public async Task RunSessionAsync(
        string node, SessionRequest request, Func<WebSocket, Task> use, CancellationToken cancellationToken)
    {
        await using var session = await _sessions.OpenAsync(node, request, cancellationToken);
        try
        {
            await use(session.Socket);
        }
        catch (Exception aborted) when (session.IsLost && SessionEnd.Is(aborted))
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new WebSocketException("the server that relayed the session was lost", aborted);
        }
    }

    /// <summary>Reads an object from this server's possibly stale state, without a quorum.</summary>
    public JsonObject? FindLocally(ResourceKey key) =>
        _pipeline.Context.Store.Latest.Find(key.Resource, key.Namespace, key.Name) is { } record
            ? StoredObjects.ToDocument(record) : null;

    /// <summary>Returns the user of a bearer token that was presented to another listener.</summary>
    /// <exception cref="Api.Errors.ApiException">401 if the API would reject it.</exception>
    public async Task<Caller> AuthenticateAsync(string token, CancellationToken cancellationToken) =>
        Authenticator.RequireAudience(await _authenticator.VerifyAsync(token.AsMemory(), cancellationToken)).Caller;

    /// <summary>
    /// Runs a command with a TTY in a pod, for a <c>v5.channel.k8s.io</c> client. It is authorized, admitted
    /// and audited like <c>kubectl exec</c>.
    /// </summary>
    public async Task RunTerminalAsync(Caller caller, ResourceKey pod, string container, ImmutableArray<string> command,
        WebSocket client, CancellationToken cancellationToken)
    {
        var access = AccessRequest.For("create", pod.Resource, pod.Namespace, pod.Name, "exec");
        var record = Audit?.Begin(caller, access, AuditOrigin.Current ?? AuditOrigin.InProcess)
            ?.Annotate("controlplane.dev/command", string.Join(' ', command));
        try
        {
            Authorizer.Require(caller, access);
            await _pipeline.AdmitConnectAsync(
                pod, "exec", ConnectOptions.OfTerminal(container, command), caller, cancellationToken);
            record?.Write(AuditStage.ResponseStarted, 101);
            await _exec.RunTerminalAsync(pod, container, command, client, cancellationToken);
            record?.Complete(101);
        }
        catch (Exception error) when (record is not null)
        {
            record.Complete(101, (error as ApiException)?.Status);
            throw;
        }
    }

    /// <summary>Closes watches and streams, drains other requests for a limited time, and stops listening.</summary>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        if (_isStopped) return;
        _isStopped = true;
        await _tasks.DisposeAsync();
        // A pooled connection to a pod is an open request of its agent, which would delay the drain.
        Backends.CloseConnections();
        await _app.StopAsync(cancellationToken);
        Backends.CloseConnections();
        await _app.DisposeAsync();
        await _pipeline.DisposeAsync();
        Oidc?.Dispose();
        Metrics.Dispose();
    }

    public async ValueTask DisposeAsync() => await StopAsync(CancellationToken.None);

    private static void MonitorStaleness(
        StalenessMonitor monitor, TimeSpan electionTimeout, TaskSupervisor tasks, ILoggerFactory logging)
    {
        var timeout = (3 * electionTimeout) + TimeSpan.FromSeconds(1);
        var logger = logging.CreateLogger<StalenessMonitor>();
        tasks.Run("staleness-monitor", stopping => monitor.RunAsync(timeout, logger, stopping));
    }

    private static void AddAgentMetrics(MetricsPage metrics, AgentConnections connections)
    {
        metrics.Add("controlplane_connected_nodes", "Nodes with a reachable agent.", () => connections.NodeCount);
        metrics.Add("controlplane_agent_streams", "Agent streams to this server.", () => connections.Local.Count);
    }

    private static ApiPipeline PreparePipeline(ApiServerOptions options, IReplicatedStore store)
    {
        var logger = (options.Logging ?? NullLoggerFactory.Instance).CreateLogger<ApiPipeline>();
        var pipeline = new ApiPipeline(store, options.Registry, options.Time, options.Ids, options.NodeLoss, logger)
        {
            Audit = options.Audit,
            CheckApp = options.CheckApp,
            Streams = new(options.HeapBytes),
        };
        // Compaction comes up to 10% late, and clients of Kubernetes expect a list to expire within ten minutes.
        if (options.History > TimeSpan.Zero) pipeline.Context.ListLifetime = options.History * 0.9;
        _ = KindTable.RulesOf(Namespace.Resource);
        return pipeline;
    }

    private static ApiMiddleware Compose(
        ApiServerOptions options,
        IReplicatedStore store,
        ApiPipeline pipeline,
        Bootstrap bootstrap,
        Func<string> address,
        ILoggerFactory logging,
        AgentConnections agents,
        AgentLogs logs,
        AgentSessions sessions,
        IdentityServices identities,
        Aggregator aggregator,
        MetricsPage metrics,
        ImageRegistry? images,
        CancellationToken stopping)
    {
        var responses = new ResponseWriter(options.Yaml, options.Time);
        var limits = new RequestLimits(
            options.RequestDurationMax, options.ReadCountMax, options.WriteCountMax, options.Time);
        var usage = new UsageReader(pipeline, agents);
        foreach (var kind in UsageReader.Kinds(options.Registry)) pipeline.Computed[kind] = usage.ListAsync;
        var bodies = new RequestBody(options.Yaml, limits);
        var virtualObjects = new VirtualObjects(bodies, responses);
        var subresources = CreateSubresources(
            pipeline, bodies, responses, new LogEndpoint(logs, options.Time), sessions, agents,
            new TokenRequestEndpoint(pipeline.Context, identities.Issuer, virtualObjects), stopping);
        var resources = new ResourceEndpoint(
            pipeline, bodies, responses,
            new WatchEndpoint(pipeline, responses, stopping),
            new CompactEndpoint(pipeline.Context, stopping),
            new AccessReviews(pipeline.Authorizer),
            new NodeRestriction(store, pipeline.Context.Values),
            subresources);
        var origins = new CorsPolicy(options.AllowedOrigins);
        var router = new RequestRouter(
            origins,
            new PublicAddresses(store),
            pipeline.Context.Kinds,
            aggregator.Proxy,
            resources,
            new TokenReviewEndpoint(identities.Authenticator, virtualObjects),
            new ReportEndpoint(pipeline, bodies),
            new UsageHistoryEndpoint(new UsageHistoryReader(pipeline, agents)),
            new LogHistoryEndpoint(new LogHistoryReader(pipeline, agents)),
            new JobResultsEndpoint(pipeline, sessions),
            new TaskFilesEndpoint(pipeline, new JobResultsEndpoint(pipeline, sessions)),
            new TrafficEndpoint(pipeline),
            new BackupHistoryEndpoint(options.BackupHistories, options.EraseKeptVolume),
            new DiscoveryEndpoint(pipeline.Context.Kinds, () => aggregator.Services.Remote, address),
            new ServerEndpoint(
                options, store, pipeline.Feeds, pipeline.Context.Staleness, bootstrap, metrics,
                new MemberEndpoint(store, store as IMemberOperations, images),
                options.Nodes is { } authority ? new JoinEndpoint(pipeline, authority) : null,
                options.Servers is { } servers ? new ServerJoinEndpoint(pipeline.Context, servers) : null,
                new IssuerEndpoint(pipeline, identities.Issuer, address),
                new PluginReviewEndpoint(pipeline.Context.Backends.Plugins, stopping),
                new UnusedImagesEndpoint(pipeline.Context), stopping));
        return new ApiMiddleware(
            origins,
            identities.Authenticator,
            new AuthorizationFilter(pipeline.Authorizer),
            limits,
            pipeline.Streams,
            router,
            responses,
            new RequestTelemetry(metrics, options.Registry),
            options.Audit,
            logging.CreateLogger<ApiMiddleware>());
    }

    /// <summary>Creates the subresources' endpoints, and lets the pipeline dial Services through agents.</summary>
    private static Dictionary<string, SubresourceEndpoint> CreateSubresources(
        ApiPipeline pipeline,
        RequestBody bodies,
        ResponseWriter responses,
        LogEndpoint logEndpoint,
        AgentSessions sessions,
        AgentConnections agents,
        TokenRequestEndpoint tokens,
        CancellationToken stopping)
    {
        var exec = new ExecEndpoint(sessions, stopping);
        var dialer = new PodDialer(pipeline, sessions);
        pipeline.Context.Backends.Dialer = async (service, cancellationToken) =>
            await dialer.DialServiceAsync(service.Namespace, service.Name, $"{service.Port}", cancellationToken);
        var ports = new PortForwardEndpoint(sessions, dialer, stopping);
        var proxy = new ProxyEndpoint(dialer, new KubeletEndpoints(pipeline, agents), stopping);
        return new Dictionary<string, SubresourceEndpoint>(StringComparer.Ordinal)
        {
            ["attach"] = (http, target, _, _) => exec.AttachAsync(http, target.Key),
            ["eviction"] = new EvictionEndpoint(pipeline, bodies, responses).ServeAsync,
            ["exec"] = (http, target, _, _) => exec.ExecuteAsync(http, target.Key),
            ["log"] = (http, target, _, _) => logEndpoint.ServeAsync(http, target.Key),
            ["portforward"] = (http, target, _, _) => ports.ServeAsync(http, target.Key),
            ["proxy"] = (http, target, _, _) => proxy.ServeAsync(http, target),
            ["response"] = new OfferEndpoint(pipeline, bodies, responses).ServeAsync,
            ["scale"] = new ScaleEndpoint(pipeline, bodies, responses).ServeAsync,
            ["token"] = tokens.ServeAsync,
        };
    }

    private static void UseFilters(WebApplication app, ApiMiddleware middleware)
    {
        app.Use(new HeaderBudget().InvokeAsync);
        app.UseWebSockets(
            new WebSocketOptions
            {
                KeepAliveInterval = TimeSpan.FromSeconds(15),
                KeepAliveTimeout = TimeSpan.FromSeconds(15),
            });
        app.Use(RegistryRouter.AdaptCredentialsAsync);
        app.Use((http, next) => middleware.InvokeAsync(http, _ => next(http)));
    }

    private static void UseAgentEndpoints(
        WebApplication app, AgentStreamEndpoint agents, AgentSessions sessions, RelayEndpoint relay) =>
        app.Use((http, next) =>
        {
            var path = http.Request.Path;
            if (AgentStreamEndpoint.Serves(path)) return agents.ServeAsync(http);
            if (AgentSessions.Serves(path)) return sessions.ServeAsync(http);
            return RelayEndpoint.Serves(path.Value) ? relay.ServeAsync(http) : next(http);
        });

    private static void UseLiveEndpoints(WebApplication app, AgentLogs logs)
    {
        var live = app.Services.GetRequiredService<LiveContext>();
        live.Logs = logs;
        var events = new EventStreamEndpoint(live);
        app.Use((http, next) =>
        {
            if (http.Request.Path == EventStreamEndpoint.Path) return events.ServeAsync(http);
            return http.Request.Path.Value == ProblemReport.Path ? LiveProblems.ServeAsync(live, http) : next(http);
        });
        app.UseRouting();
        // SignalR registers this middleware. Unless it is placed explicitly it runs first, for every request.
        app.UseAuthorization();
        app.MapHub<LiveHub>(LiveHub.Path);
    }
}
