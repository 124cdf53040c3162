using System.Collections.Concurrent;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Client.Http;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Ingresses;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Acme;

/// <summary>Gets and renews the certificates of the built-in ingress during one leadership term (ADR 141).</summary>
internal sealed class AcmeController : IController
{
    public const string ControllerName = "acme-controller";

    // Each namespace has one attempt at a time, so that its slow hosts cannot occupy all of these.
    private const int AttemptsMax = 4;

    private static readonly TimeSpan ProxyTimeout = TimeSpan.FromSeconds(15), ErrorPause = TimeSpan.FromSeconds(30);

    private readonly ControllerContext _context;
    private readonly SweepController _sweeps;
    private readonly Informer[] _proxies;
    private readonly IngressMemory _memory = new();
    private readonly ConcurrentDictionary<string, string> _hostsByNamespace = [];
    private readonly Dictionary<string, DateTimeOffset> _startedAt = [];
    private Action<AcmeSettings, AcmeHost>? _start;
    private OverdueCertificates? _overdue;

    public AcmeController(ControllerContext context)
    {
        _context = context;
        ResourceDescriptor[] proxyKinds = [Lease.Resource, Pod.Resource];
        _proxies = [.. proxyKinds.Select(context.Informers.For)];
        _sweeps = new(context, Name, TimeSpan.FromSeconds(30),
            [IngressView.Resource, IngressClassView.Resource, ConfigMap.Resource, Namespace.Resource, Secret.Resource,
                CustomResourceDefinition.Resource, .. proxyKinds], Sweep, wakes: IngressView.Resource);
        _sweeps.WakeOn(IngressClassView.Resource, _ => true);
        _sweeps.WakeOn(Namespace.Resource, _ => true);
        _sweeps.WakeOn(Secret.Resource, one => AcmeHost.IsSecret(one.Namespace, one.Name));
        foreach (var kind in proxyKinds)
        {
            _sweeps.WakeOn(kind, one => BuiltInIngress.IsProxyObject(one.Namespace, one.Name));
        }
    }

    public string Name => ControllerName;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var account = new AcmeAccount(_context.Client);
        using var overdue = new OverdueCertificates();
        _overdue = overdue;
        await using var tasks = new TaskSupervisor(_context.Logger, _context.Time);
        var orders = new OrderContext(_context.Client, account, _context.Time, Connect, WhenServedAsync);
        _start = (settings, host) => tasks.Run(Name, _ => AttemptAsync(orders, settings, host, tasks));
        await _sweeps.RunAsync(cancellationToken);
    }

    private static HttpMessageHandler Connect(AcmeSettings settings)
    {
        var url = new Uri(settings.Directory);
        var authorities = AcmeSettings.ParseAuthorities(settings.Authorities);
        var trust = ClientTls.Of(new() { Servers = [url], CertificateAuthorities = authorities });
        return HttpHandlers.Create(trust, HttpHandlers.ProxyFor(url));
    }

    private Plan Sweep(World world)
    {
        if (ClusterHold.IsIn(world.Get<ConfigMap>(ClusterHold.Key.Namespace, ClusterHold.Key.Name))) return new Plan();
        var ordering = _hostsByNamespace.Values;
        var sweep = new AcmeSweep(world, _memory, ordering);
        _overdue!.Set(sweep.Overdue);
        if (ordering.Count == 0 && sweep.Due.Count == 0)
        {
            _startedAt.Clear();
            return sweep.Plan;
        }

        foreach (var host in sweep.Due.OrderBy(host => _startedAt.GetValueOrDefault(host.Owner)))
        {
            if (_hostsByNamespace.Count >= AttemptsMax || !_hostsByNamespace.TryAdd(host.Owner, host.Name)) continue;
            _startedAt[host.Owner] = world.Now;
            _start!(sweep.Settings!, host);
        }

        return sweep.Plan.RequeueAfter(TimeSpan.FromSeconds(1));
    }

    private async Task AttemptAsync(OrderContext orders, AcmeSettings settings, AcmeHost host, TaskSupervisor tasks)
    {
        var stop = tasks.Stopping;
        try
        {
            var secret = await StateSecret.ReadAsync(_context.Client, host.SecretName, stop);
            if (await new OrderAttempt(orders, settings, host, secret, stop).RunAsync() is not { } end) return;
            Record("Normal", "CertificateIssued", $"{host.Name} has a certificate until {Timestamps.Format(end)}");
        }
        catch (Exception error) when (!stop.IsCancellationRequested)
        {
            // The store has rejected a write, so it cannot hold the backoff either. The next sweep retries.
            tasks.Report(Name, error, host.Name);
            Record("Warning", "CertificateFailed", $"cannot store the order for {host.Name}: {error.Message}");
            await Task.Delay(ErrorPause, _context.Time, stop);
        }
        finally
        {
            _hostsByNamespace.TryRemove(host.Owner, out _);
        }

        void Record(string type, string reason, string message)
        {
            foreach (var ingress in host.Ingresses)
            {
                var happened = Plan.EventOnCreate(ingress, type, reason, message);
                _context.Events.Record(Name, happened with { FieldPath = AcmeSweep.FieldPathOf(host) });
            }
        }
    }

    // The CA may reach any proxy. One that stays silent is probably on a lost node, and must not block renewals.
    private async Task WhenServedAsync(string challenge, CancellationToken cancellationToken)
    {
        bool Serves(string[] challenges) => challenges.Contains(challenge);
        var proxies = await Poll.UntilAsync(
            () => Task.FromResult(AcmeSweep.ChallengesOfProxies(new CacheWorld(_proxies, _context.Time.GetUtcNow()))),
            all => all.Count > 0 && all.TrueForAll(Serves), TimeSpan.FromMilliseconds(100), ProxyTimeout, _context.Time,
            cancellationToken);
        if (proxies.Exists(Serves)) return;
        var logs = $"kubectl -n {BuiltInIngress.Namespace} logs daemonset/{BuiltInIngress.Name}";
        throw new AcmeException($"no proxy serves the challenge; see: {logs}") { IsTransient = true };
    }
}
