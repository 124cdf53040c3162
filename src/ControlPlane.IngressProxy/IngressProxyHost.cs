using System.Collections.Immutable;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Views;
using ControlPlane.Client.Http;
using ControlPlane.Client.Informers;
using ControlPlane.IngressProxy.Certificates;
using ControlPlane.IngressProxy.Listeners;
using ControlPlane.IngressProxy.Messages;
using ControlPlane.IngressProxy.Traffic;
using Microsoft.Extensions.Logging;

namespace ControlPlane.IngressProxy;

/// <summary>
/// The ingress proxy of one node: keeps its routes, certificates and ports in sync with the API. While the API is
/// unavailable, it serves the last known state.
/// </summary>
internal sealed class IngressProxyHost : IAsyncDisposable
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(2);

    // If the only known server is dead, exit: the agent passes a live one at the restart.
    private static readonly TimeSpan FirstSyncTimeout = TimeSpan.FromSeconds(30);

    // The watch of a Secret that the proxy may not read never syncs.
    private static readonly TimeSpan SecretSyncTimeout = TimeSpan.FromSeconds(3);

    private readonly ProxyPod _pod;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly IngressForwarder _forwarder;
    private readonly IngressCertificates _certificates;
    private readonly AcmeResponder _acme;
    private readonly NodeHealth _health;
    private readonly IngressListener _http, _https;
    private readonly TaskSupervisor _tasks;
    private PortHandover? _handover;
    private List<Uri>? _servers;
    private Report? _reported;

    public IngressProxyHost(ProxyPod pod, TimeProvider time, ILogger logger)
    {
        _pod = pod;
        _time = time;
        _logger = logger;
        _tasks = new(logger, time);
        _certificates = new(logger);
        _acme = new(_certificates, HttpsPort, time);
        _forwarder = new(time, logger) { Acme = _acme };
        _forwarder.Rules.SecretOf = _certificates.SourceOf;
        _forwarder.Rules.HttpsPort = HttpsPort;
        _health = new(time);
        var handler = _health.Before(_forwarder.HandleAsync);
        _http = new(handler, null, time) { Inherit = InheritAsync, IsTcpBalancer = _forwarder.IsTcpBalancer };
        _https = new(handler, CertificateFor, time)
        {
            Inherit = InheritAsync,
            IsTcpBalancer = _forwarder.IsTcpBalancer,
        };
    }

    /// <summary>Receives the lines of <see cref="AppRecorder"/>.</summary>
    public TextWriter History { get; init; } = TextWriter.Null;

    /// <summary>Serves until canceled.</summary>
    /// <exception cref="IOException">The API could not be read at startup.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        _tasks.Every("app-history", AppRecorder.FlushInterval, () => History.Write(_forwarder.Apps.Flush()));
        try
        {
            while (true) await WatchAsync(cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Shutting down.
        }
        catch (TimeoutException)
        {
            throw new IOException($"cannot read the Ingresses from {_pod.Server}; the agent will restart the proxy");
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_handover is not null) await _handover.DisposeAsync();
        if (_handover is { HasPeer: true })
        {
            _logger.LogInformation("another proxy has the ports; finishing the open requests");
            await Task.WhenAll(_http.DrainAsync(), _https.DrainAsync());
        }

        await Task.WhenAll(_http.DisposeAsync().AsTask(), _https.DisposeAsync().AsTask());
        await _tasks.DisposeAsync();
        await History.WriteAsync(_forwarder.Apps.Flush(isLast: true));
        _forwarder.Dispose();
    }

    private int? HttpsPort() => _https.IsListening ? _https.Address.Port : null;

    private SslStreamCertificateContext? CertificateFor(string serverName) =>
        _certificates.Find(_forwarder.Routes.SecretsFor(serverName)) ?? _acme.CertificateFor(serverName);

    /// <summary>Returns when the watches need a new connection: the CA has changed, or the relay is back.</summary>
    private async Task WatchAsync(CancellationToken cancellationToken)
    {
        var authorities = ProxyPod.ReadAuthorities();
        using var connection = new ApiConnection(_pod.ConfigTrusting(authorities));
        connection.LearnServers(_servers ?? []);
        var client = new HttpResourceClient(connection);
        await using var group = new InformerGroup(client, _time)
        {
            OnInterrupted = (resource, error) =>
                _logger.LogWarning("watch of {Resource} interrupted: {Reason}", resource.Plural, error.Message),
        };
        var services = group.Watch(Service.Resource);
        var slices = group.Watch(EndpointSlice.Resource);
        var node = group.Watch(new ResourceKey(Node.Resource, null, _pod.NodeName));
        var peers = group.Watch(Node.Resource, new(null, FloatingAddress.CandidateSelector), isRelevant: _ => false);
        var servers = group.Watch(new ResourceKey(Endpoints.Resource, "default", "kubernetes"));
        var ingresses = new ClaimWatches(group);
        var secrets = new Dictionary<ObjectName, Informer>();
        await group.WhenSynced(cancellationToken)
            .WaitAsync(_servers is null ? FirstSyncTimeout : Timeout.InfiniteTimeSpan, _time, cancellationToken);
        var returning = Task.FromResult(false);
        while (ProxyPod.ReadAuthorities() == authorities)
        {
            if (returning.IsCompleted)
            {
                if (await returning) return;
                returning = TryReturnToRelayAsync(connection, cancellationToken);
            }

            // Socket completions run inline, so this may be a thread that also serves requests.
            await Task.Yield();
            if (await group.WaitAsync(RetryInterval, cancellationToken))
            {
                connection.LearnServers(_servers = ServersIn(servers));
                _forwarder.Forwarded = ForwardedHeaders.Of(ingresses.Classes);
                _forwarder.Routes = new(ingresses.Claims, services.Views<Service>(), slices.Views<EndpointSlice>());
                _acme.SetHosts(ingresses.AcmeHosts);
                await SyncSecretsAsync(group, secrets);
            }

            if (node.Views<Node>() is not [var own]) continue;
            _health.SetNodes(own, peers.Views<Node>());
            if (_handover is null)
            {
                // A successor shares the connections as soon as it listens, so it needs the certificates first.
                _handover = new(own.Metadata.Uid, _pod.Uid, [_http, _https], _time, _logger);
                await WhenSyncedAsync(secrets.Values, cancellationToken);
                await SyncSecretsAsync(group, secrets);
            }

            var ports = await Task.WhenAll(
                ListenAsync(_http, own, BuiltInIngress.HttpAnnotation, "80", cancellationToken),
                ListenAsync(_https, own, BuiltInIngress.HttpsAnnotation, "443", cancellationToken));
            var report = new Report(ports[0], ports[1], _acme.Challenges, _forwarder.Traffic.Report());
            if (report != _reported) await ReportAsync(client, report, cancellationToken);
            if (_http.IsListening || _https.IsListening) _handover.Offer();
        }
    }

    // A direct connection is only a fallback: the agent's relay leaves a failed server within seconds.
    private async Task<bool> TryReturnToRelayAsync(ApiConnection connection, CancellationToken cancellationToken)
    {
        if (connection.CurrentServer == _pod.Server) return false;
        await Task.Delay(RetryInterval, _time, cancellationToken);
        return await connection.TryMoveAsync(_pod.Server, () => true, cancellationToken);
    }

    private async Task<Socket?> InheritAsync(string key, CancellationToken cancellationToken) =>
        _handover!.HasPeer ? await _handover.RequestAsync(key, cancellationToken) : null;

    /// <summary>Waits until all watches have synced, or the remaining ones make no progress.</summary>
    private async Task WhenSyncedAsync(ICollection<Informer> watches, CancellationToken cancellationToken)
    {
        var all = Task.WhenAll(watches.Select(watch => watch.WhenSynced(cancellationToken)));
        for (var before = -1; watches.Count(watch => watch.HasSynced) is var count && count > before; before = count)
        {
            await all.WaitAsync(SecretSyncTimeout, _time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        }

        cancellationToken.ThrowIfCancellationRequested();
    }

    private static List<Uri> ServersIn(Informer endpoints) =>
    [
        .. from subset in endpoints.Views<Endpoints>().SelectMany(one => one.Subsets)
           from address in subset.Addresses
           from port in subset.Ports
           select new UriBuilder("https", address.Ip, port.Port).Uri,
    ];

    // Each Secret needs its own watch, because the proxy may not list Secrets.
    private async Task SyncSecretsAsync(InformerGroup group, Dictionary<ObjectName, Informer> watches)
    {
        HashSet<ObjectName> wanted = [.. _forwarder.Routes.Secrets, .. _acme.Secrets];
        foreach (var name in watches.Keys.Except(wanted).ToList())
        {
            await group.StopAsync(watches[name]);
            watches.Remove(name);
            _certificates.Remove(name);
        }

        foreach (var name in wanted)
        {
            if (!watches.TryGetValue(name, out var watch))
            {
                watches[name] = group.Watch(new ResourceKey(Secret.Resource, name.Namespace, name.Name));
            }
            else if (watch.Views<Secret>() is [var secret]) _certificates.Load(name, secret);
            else if (watch.HasSynced) _certificates.Remove(name);
        }
    }

    /// <returns>The value for the Lease's annotation.</returns>
    private static async Task<string> ListenAsync(
        IngressListener listener, Node node, string annotation, string defaultPort, CancellationToken cancellationToken)
    {
        await listener.ListenAsync(
            node.Metadata.Annotations?.GetValueOrDefault(annotation) ?? defaultPort, cancellationToken);
        var address = listener.Address;
        var nodeAddress = node.Status.Addresses.FirstOrDefault(one => one.Type == "ExternalIP")?.Address
            ?? node.Status.Addresses.FirstOrDefault(one => one.Type == "InternalIP")?.Address;
        var isWildcard = address.Address.Equals(IPAddress.Any) || address.Address.Equals(IPAddress.IPv6Any);
        if (isWildcard && ApiAddresses.Address(nodeAddress) is { } parsed) address = new(parsed, address.Port);
        return $"{address} {listener.Error}".TrimEnd();
    }

    private async Task ReportAsync(HttpResourceClient client, Report report, CancellationToken cancellationToken)
    {
        var lease = new Lease
        {
            Metadata = new()
            {
                Name = _pod.Name,
                OwnerReferences = [new() { ApiVersion = "v1", Kind = "Pod", Name = _pod.Name, Uid = _pod.Uid }],
                Annotations = new Dictionary<string, string>
                {
                    [BuiltInIngress.HttpAnnotation] = report.Http,
                    [BuiltInIngress.HttpsAnnotation] = report.Https,
                    [AcmeHost.ChallengesAnnotation] = report.Challenges,
                    [ServiceTraffic.Annotation] = report.Traffic,
                    [IngressPolicy.SupportAnnotation] = "true",
                    [BuiltInIngress.VersionAnnotation] = Product.Version,
                }.ToImmutableDictionary(),
            },
            Spec = new() { HolderIdentity = _pod.Uid },
        };
        try
        {
            await client.PatchAsync(new(Lease.Resource, BuiltInIngress.Namespace, _pod.Name), null, PatchKind.Apply,
                JsonBytes.Of(KindJson.ToDocument(lease)),
                new WriteQuery(BuiltInIngress.Name) { Force = true }, cancellationToken);
            var hasMoved = (report.Http, report.Https) != (_reported?.Http, _reported?.Https);
            _reported = report;
            if (hasMoved) _logger.LogInformation("HTTP: {Http}; HTTPS: {Https}", report.Http, report.Https);
        }
        catch (Exception error) when (!cancellationToken.IsCancellationRequested)
        {
            _logger.LogWarning("cannot publish the proxy's addresses: {Reason}; retrying", error.Message);
        }
    }

    private sealed record Report(string Http, string Https, string Challenges, string Traffic);
}
