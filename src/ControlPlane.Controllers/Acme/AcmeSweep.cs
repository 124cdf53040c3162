using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Controllers.Ingresses;

namespace ControlPlane.Controllers.Acme;

/// <summary>Finds the hosts that are due for an order, reports the others' problems, and deletes old state.</summary>
internal sealed class AcmeSweep
{
    // Bounds the events of one Ingress.
    private const int ProblemsMax = 5;

    private readonly World _world;
    private readonly IngressMemory _memory;
    private readonly Dictionary<string, int> _problemCounts = [];

    /// <param name="ordering">The hosts with an attempt in progress, which may have used the last order.</param>
    public AcmeSweep(World world, IngressMemory memory, ICollection<string> ordering)
    {
        _world = world;
        _memory = memory;
        memory.StartSweep();
        Settings = AcmeSettings.Of(world.All<IngressClassView>());
        var hosts = Settings is null ? [] : AcmeHost.Select(ClaimsIn(world), world.All<Namespace>(), IsLeftToUs);
        DeleteUnused([.. hosts.Select(host => host.SecretName)]);
        var states = hosts.Where(host => host.Problem is null)
            .Select(host => (Host: host, State: HostState.Of(Find(host.SecretName)))).ToList();
        CertifiedHosts.Sync(Plan, world, states.Where(one => one.State.ExpiresAt > world.Now).Select(one => one.Host));
        Overdue = [.. from one in states where one.State.IsOverdue(world.Now) select (one.Host, one.State.ExpiresAt)];
        if (Settings is null) return;
        var proxies = ChallengesOfProxies(world);
        foreach (var owned in hosts.Where(host => !ordering.Contains(host.Name)).GroupBy(host => host.Owner))
        {
            var budget = new OrderBudget(Find(OrderBudget.SecretPrefix + owned.Key), world.Now);
            var due = owned.Select(host => (Host: host, State: HostState.Of(Find(host.SecretName)).For(Settings)))
                .Where(one => IsDue(one.Host, one.State, Settings, budget, proxies)).ToList();
            if (due.Count > 0) Due.Add(due.MinBy(one => (one.State.Issuer is null, one.State.Failures)).Host);
        }
    }

    public Plan Plan { get; } = new();

    public AcmeSettings? Settings { get; }

    /// <summary>The most urgent host of each namespace: renewals, and then those that have failed least.</summary>
    public List<AcmeHost> Due { get; } = [];

    public List<(AcmeHost Host, DateTimeOffset ExpiresAt)> Overdue { get; }

    /// <summary>Returns what each ready proxy serves, or null for a proxy of a release without ACME.</summary>
    public static List<string[]> ChallengesOfProxies(World world) =>
    [
        .. from lease in world.All<Lease>(BuiltInIngress.Namespace)
           where BuiltInIngress.IsProxyObject(lease.Metadata.Namespace, lease.Metadata.Name)
           let pod = world.Get<Pod>(BuiltInIngress.Namespace, lease.Metadata.Name)
           where pod is { IsReady: true, IsAlive: true } && pod.Metadata.Uid == lease.Spec.HolderIdentity
           select lease.Metadata.Annotations?.GetValueOrDefault(AcmeHost.ChallengesAnnotation)?.Split(' ') ?? [],
    ];

    /// <summary>Returns the field path by which an Ingress's events name one of its hosts.</summary>
    public static string FieldPathOf(AcmeHost host) => $"spec.rules{{{host.Name}}}";

    private static IngressClaims ClaimsIn(World world) => IngressClaims.Of(
        BuiltInIngress.Select(world.All<IngressView>(), world.All<IngressClassView>(), world.Settings),
        world.All<Namespace>(), world.All<Lease>(BuiltInIngress.Namespace));

    // Where cert-manager is installed, it creates the Secret.
    private bool IsLeftToUs(string? @namespace, string secret) => _world.Get<Secret>(@namespace, secret) is null
        && _world.Get<CustomResourceDefinition>(null, "certificates.cert-manager.io") is null;

    private bool IsDue(
        AcmeHost host, HostState state, AcmeSettings settings, OrderBudget budget, List<string[]> proxies)
    {
        var now = _world.Now;
        var dueAt = state.DueAt(host, settings);
        if (host.Problem is { } problem) Report("CertificateNotOrdered", problem);
        else if (dueAt > now)
        {
            Plan.RequeueAfter(dueAt - now);
            if (state.Error is null) return false;
            var sooner = state.RetryAt >= dueAt ? "as the CA asks"
                : $"or when the annotation {AcmeHost.RenewAnnotation} gets a new value";
            Report("CertificateFailed", $"{state.Error}; retrying at {Timestamps.Format(dueAt)}, {sooner}");
        }
        else if (AcmeAccount.PausedUntil(Find(AcmeAccount.SecretName), settings) is var end && end > now)
        {
            Report("CertificateNotOrdered", $"the CA asks for no requests until {Timestamps.Format(end)}");
        }
        else if (state.NeedsBudget(host, now) && budget.ExhaustedUntil(settings.OrdersPerDay) is { } until)
        {
            Report("CertificateNotOrdered", $"the namespace has used its {settings.OrdersPerDay} orders per day; wait "
                + $"until {Timestamps.Format(until)}, or have an administrator raise {AcmeSettings.BudgetAnnotation}");
        }
        else return proxies.Count > 0;

        return false;

        void Report(string reason, string cause) => Warn(host, reason, state.Issuer is null || host.Problem is not null
            ? $"no certificate for {host.Name}: {cause}"
            : $"cannot renew the certificate for {host.Name}, valid to {Timestamps.Format(state.ExpiresAt)}: {cause}");
    }

    private void Warn(AcmeHost host, string reason, string message)
    {
        foreach (var ingress in host.Ingresses)
        {
            var uid = ingress.Metadata.Uid;
            if ((_problemCounts[uid] = _problemCounts.GetValueOrDefault(uid) + 1) > ProblemsMax) continue;
            if (!_memory.ShouldReport(uid, message, _world.Now)) continue;
            Plan.Add(Plan.EventOnCreate(ingress, "Warning", reason, message) with { FieldPath = FieldPathOf(host) });
        }
    }

    // A certificate or backoff outlives its Ingress, so that recreating the Ingress costs no order.
    private void DeleteUnused(HashSet<string> used)
    {
        foreach (var secret in _world.All<Secret>(BuiltInIngress.Namespace))
        {
            var name = secret.Metadata.Name;
            if (name.StartsWith(OrderBudget.SecretPrefix, StringComparison.Ordinal))
            {
                var hasOwner = _world.Get<Namespace>(null, name[OrderBudget.SecretPrefix.Length..]) is not null;
                if (!hasOwner && new OrderBudget(secret, _world.Now).IsUnused) Plan.Delete(secret);
            }
            else if (AcmeHost.IsSecret(BuiltInIngress.Namespace, name) && !used.Contains(name))
            {
                var state = HostState.Of(secret);
                var created = secret.Metadata.CreationTimestamp;
                DateTimeOffset?[] ends = [state.ExpiresAt, state.BackoffEnd, state.RetryAt, created.AddHours(1)];
                if (ends.Max() < _world.Now) Plan.Delete(secret);
            }
        }
    }

    private Secret? Find(string name) => _world.Get<Secret>(BuiltInIngress.Namespace, name);
}
