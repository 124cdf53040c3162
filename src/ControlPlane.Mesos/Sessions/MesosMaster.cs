using System.Collections.Concurrent;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Mesos.Protocol;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Mesos.Sessions;

/// <summary>
/// The subscriptions of one leadership term, independent of their transport. Removes the frameworks that do not
/// subscribe again within their failover timeout.
/// </summary>
internal sealed partial class MesosMaster : IController
{
    public const string Removed = "Framework has been removed";

    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(1);

    // A change of leader is not the framework's fault, so it gets at least this long to subscribe again.
    private static readonly TimeSpan ElectionGrace = TimeSpan.FromMinutes(10);

    private readonly ControllerContext _context;
    private readonly Registration _registration;
    private readonly Informer _frameworks;
    private readonly Informer[] _informers;
    private readonly CancellationTokenSource _ended = new();

    // Both by framework ID.
    private readonly ConcurrentDictionary<string, MesosSession> _sessions = [];
    private readonly ConcurrentDictionary<string, (long Since, TimeSpan TimeoutMin)> _absences = [];

    public MesosMaster(ControllerContext context)
    {
        _context = context;
        _registration = new(context);
        _frameworks = context.Informers.For(Framework.Resource);
        var pods = context.Informers.For(Pod.Resource);
        var offers = context.Informers.For(Offer.Resource);
        _informers = [_frameworks, pods, offers, context.Informers.For(Node.Resource)];
        pods.OnChange(change =>
        {
            if (change.Latest.As<Pod>().Metadata.ControllerRef is not { Kind: "Framework" } owner) return;
            SessionOf(change.Latest.Key with { Name = owner.Name })?.Events.OnPodChanged(change.Latest.Name);
        });
        offers.OnChange(change =>
        {
            var offer = change.Latest.As<Offer>();
            SessionOf(change.Latest.Key with { Name = offer.Spec.Framework })?.Events
                .OnOfferChanged(offer.Metadata.Name, isAnswered: offer.Status.Phase is not null);
        });
        _frameworks.OnChange(change =>
        {
            if (!change.IsDeleted || SessionOf(change.Latest.Key) is not { } session) return;
            session.Events.Close(session.IsTearingDown ? null : Removed);
        });
    }

    public string Name => "mesos-master";

    /// <summary>Canceled when the term ends. Streams and calls must then stop.</summary>
    public CancellationToken Ended => _ended.Token;

    /// <summary>Publishes this server's address. Called at the start of the term until it succeeds.</summary>
    public Func<CancellationToken, Task>? Announce { get; init; }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await using var ending = cancellationToken.Register(_ended.Cancel);
        var isAnnounced = Announce is null;
        try
        {
            while (true)
            {
                isAnnounced = isAnnounced || await TryAsync(Announce!(cancellationToken));
                var frameworks = _frameworks.Cache.All().ToDictionary(item => Registration.IdOf(item.Key));
                foreach (var gone in _absences.Keys.Except(frameworks.Keys)) _absences.TryRemove(gone, out _);
                foreach (var (id, item) in frameworks) await TryAsync(SweepAsync(id, item, cancellationToken));
                await Task.Delay(SweepInterval, _context.Time, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            _ended.Cancel();
        }
    }

    /// <summary>Starts a subscription, which replaces any earlier one. End it with <see cref="Disconnect"/>.</summary>
    /// <exception cref="ApiException">404 if the framework has been removed.</exception>
    public async Task<MesosSession> SubscribeAsync(MesosPrincipal user, Call call, CancellationToken cancellationToken)
    {
        var info = call.Subscribe?.FrameworkInfo ?? throw ApiErrors.BadRequest("subscribe.framework_info is required");
        if (call.FrameworkId is not null && !call.FrameworkId.Equals(info.Id))
        {
            throw ApiErrors.BadRequest("framework_id and subscribe.framework_info.id must be equal");
        }

        foreach (var informer in _informers) await informer.WhenSynced(cancellationToken);
        var framework = await _registration.RegisterAsync(user, info, cancellationToken);
        var cache = new FrameworkCache(_context, framework);
        var role = Registration.RoleOf(info);
        var session = new MesosSession(cache, new(cache, role, _context.Time), _registration, user.Name);
        _sessions.AddOrUpdate(Registration.IdOf(cache.Key), session, (_, replaced) =>
        {
            replaced.Events.Close("Framework failed over");
            return session;
        });
        try
        {
            await _registration.DiscardOffersAsync(cache.Key, cancellationToken);
            await cache.CatchUpAsync(cancellationToken);
            session.WantsOffers = !call.Subscribe.SuppressedRoles.Contains(role);
            await _registration.RequestOffersAsync(cache.Key, session.WantsOffers, null, cancellationToken);
            return session;
        }
        catch
        {
            Disconnect(session);
            throw;
        }
    }

    public void Disconnect(MesosSession session)
    {
        var id = Registration.IdOf(session.Cache.Key);
        _absences[id] = (_context.Time.GetTimestamp(), TimeSpan.Zero);
        _sessions.TryRemove(new(id, session));
    }

    /// <summary>Carries out any call but SUBSCRIBE.</summary>
    public Task CallAsync(MesosPrincipal user, Call call, string? streamId, CancellationToken cancellationToken)
    {
        var id = call.FrameworkId?.Value ?? throw ApiErrors.BadRequest("framework_id is required");
        if (_sessions.GetValueOrDefault(id) is not { } session || session.Principal != user.Name)
        {
            throw ApiErrors.ForbiddenPath($"Framework is not subscribed as {user.Name}; send SUBSCRIBE first");
        }

        return session.StreamId == streamId ? session.CallAsync(call, user.Client, cancellationToken)
            : throw ApiErrors.BadRequest("the Mesos-Stream-Id header must be that of the latest SUBSCRIBE response");
    }

    private MesosSession? SessionOf(ResourceKey framework) => _sessions.GetValueOrDefault(Registration.IdOf(framework));

    // The preconditions make the deletion and the patch fail if the framework has just subscribed again.
    private async Task SweepAsync(string id, ResourceObject item, CancellationToken cancellationToken)
    {
        var framework = item.As<Framework>();
        var session = SessionOf(item.Key);
        if (Registration.FailoverTimeoutOf(framework) is not { } timeout || framework.Metadata.IsBeingDeleted) return;
        var (since, timeoutMin) = _absences.GetOrAdd(id, (_context.Time.GetTimestamp(), ElectionGrace));
        var absence = _context.Time.GetElapsedTime(since);
        var wanted = session?.WantsOffers == true;
        if (session is null && absence >= timeout && absence >= timeoutMin)
        {
            await _context.Client.DeleteAsync(item.Key, new(ResourceVersion: item.ResourceVersion), cancellationToken);
        }
        else if (framework.Spec.Tasks > 0 != wanted)
        {
            await _registration.RequestOffersAsync(item.Key, wanted, $"{item.ResourceVersion}", cancellationToken);
        }
        else if (session is null && new FrameworkCache(_context, item).Offers.Any())
        {
            await _registration.DiscardOffersAsync(item.Key, cancellationToken);
        }
    }

    private async Task<bool> TryAsync(Task write)
    {
        try
        {
            await write;
            return true;
        }
        catch (ApiException error)
        {
            if (!error.IsConflict && !error.IsNotFound) LogRejected(_context.Logger, error.Message);
            return false;
        }
    }

    [LoggerMessage(LogLevel.Information, "mesos-master: a write was rejected, will retry: {Reason}")]
    private static partial void LogRejected(ILogger logger, string reason);
}
