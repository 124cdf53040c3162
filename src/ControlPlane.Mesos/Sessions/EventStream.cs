using System.Runtime.CompilerServices;
using System.Threading.Channels;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Mesos.Protocol;
using ControlPlane.Mesos.Tasks;

namespace ControlPlane.Mesos.Sessions;

/// <summary>
/// The events of one subscription. They are computed from the caches when the reader asks, so a slow framework costs
/// one name for each changed object. Thread-safe, with a single reader.
/// </summary>
internal sealed class EventStream(FrameworkCache cache, string role, TimeProvider time)
{
    // A third of Mesos' interval, because npm's mesos-framework disconnects after ten seconds of silence.
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ResendInterval = TimeSpan.FromSeconds(10);

    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(1);
    private readonly Lock _lock = new();
    private readonly Id _frameworkId = new() { Value = Registration.IdOf(cache.Key) };

    // Guarded by the lock. An offer maps to whether the framework has answered it.
    private HashSet<string> _changedPods = [];
    private Dictionary<string, bool> _changedOffers = [];
    private List<TaskUpdate> _replies = [];

    // Only the reader uses these.
    private readonly Dictionary<string, List<Delivery>> _unacknowledged = [];
    private readonly HashSet<string> _sentOffers = [];

    private string? _error;

    /// <summary>The number of replies that the framework has not read.</summary>
    public int Backlog => _replies.Count;

    public static Event ErrorEvent(string message) =>
        new() { Type = EventType.Error, Error = new() { Message = message } };

    public void OnPodChanged(string name) => Notify(() => _changedPods.Add(name));

    public void OnOfferChanged(string name, bool isAnswered) =>
        Notify(() => _changedOffers[name] = isAnswered || _changedOffers.GetValueOrDefault(name));

    /// <summary>Sends an update that is neither acknowledged nor repeated.</summary>
    public void Reply(TaskUpdate update) => Notify(() => _replies.Add(update));

    /// <param name="error">The message of a final ERROR event, or null for none.</param>
    public void Close(string? error)
    {
        lock (_lock)
        {
            if (_signal.Writer.TryComplete()) _error = error;
        }
    }

    public async IAsyncEnumerable<Event> ReadAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        yield return new()
        {
            Type = EventType.Subscribed,
            Subscribed = new() { FrameworkId = _frameworkId, HeartbeatIntervalSeconds = HeartbeatInterval.Seconds },
        };
        yield return new() { Type = EventType.Heartbeat };
        foreach (var pod in cache.Pods) OnPodChanged(pod.Metadata.Name);
        foreach (var offer in cache.Offers) OnOfferChanged(offer.Metadata.Name, isAnswered: false);
        var isHeartbeatDue = false;
        using var timer = time.CreateTimer(
            _ => Notify(() => isHeartbeatDue = true), null, HeartbeatInterval, HeartbeatInterval);
        await foreach (var _ in _signal.Reader.ReadAllAsync(cancellationToken))
        {
            var isTick = Interlocked.Exchange(ref isHeartbeatDue, false);
            var events = Drain(isTick);
            foreach (var next in events) yield return next;
            // Some clients see a record only when the next one begins.
            if (isTick || events.Count > 0) yield return new() { Type = EventType.Heartbeat };
        }

        string? error;
        lock (_lock) error = _error;
        if (error is not null) yield return ErrorEvent(error);
    }

    private void Notify(Action change)
    {
        lock (_lock) change();
        _signal.Writer.TryWrite(true);
    }

    private List<Event> Drain(bool isTick)
    {
        (HashSet<string> Pods, Dictionary<string, bool> Offers, List<TaskUpdate> Replies) due;
        lock (_lock)
        {
            due = (_changedPods, _changedOffers, _replies);
            _changedPods = [];
            _changedOffers = [];
            _replies = [];
        }

        if (isTick) due.Pods.UnionWith(_unacknowledged.Keys);
        var events = new List<Event>();
        var offers = new OfferList();
        foreach (var update in due.Replies.Concat(due.Pods.SelectMany(UpdatesOf)))
        {
            update.Timestamp = time.GetUtcNow().ToUnixTimeMilliseconds() / 1000.0;
            events.Add(new() { Type = EventType.Update, Update = new() { Status = update } });
        }

        foreach (var (name, isAnswered) in due.Offers)
        {
            if (cache.FindOffer(name) is { } offer)
            {
                if (_sentOffers.Add(name)) offers.Offers.Add(Convert(offer));
            }
            else if (_sentOffers.Remove(name) && !isAnswered)
            {
                events.Add(new() { Type = EventType.Rescind, Rescind = new() { OfferId = new() { Value = name } } });
            }
        }

        if (offers.Offers.Count > 0) events.Add(new() { Type = EventType.Offers, Offers = offers });
        return events;
    }

    // Each task has one update in flight, which is repeated until it is acknowledged.
    private List<TaskUpdate> UpdatesOf(string podName)
    {
        _unacknowledged.Remove(podName, out var before);
        var updates = new List<TaskUpdate>();
        var deliveries = new List<Delivery>();
        foreach (var task in cache.FindPod(podName) is { } pod ? MesosTask.In(pod) : [])
        {
            if (task.NextUpdate() is not { } update) continue;
            var recent = before?.Find(
                sent => sent.Update.Uuid == update.Uuid && time.GetElapsedTime(sent.At) < ResendInterval);
            deliveries.Add(recent ?? new(update, time.GetTimestamp()));
            if (recent is null) updates.Add(update);
        }

        if (deliveries.Count > 0) _unacknowledged[podName] = deliveries;
        return updates;
    }

    private ResourceOffer Convert(Offer offer)
    {
        var node = offer.Spec.NodeName;
        var allocation = new AllocationInfo { Role = role };
        var address = cache.FindNode(node)?.Status.Addresses.FirstOrDefault(one => one.Type == "InternalIP")?.Address;
        var ports = offer.Spec.HostPorts.Select(range => new ValueRange { Begin = range.Begin, End = range.End });
        List<Resource> resources =
        [
            Scalar("cpus", offer.AmountOf("cpu").MilliValue / 1000.0),
            Scalar("mem", offer.AmountOf("memory").Value / TaskPods.Mebibyte),
            Scalar("disk", offer.AmountOf("ephemeral-storage").Value / TaskPods.Mebibyte),
            new() { Name = "ports", Type = ValueKind.Ranges, Ranges = new() { Range = { ports } } },
        ];
        // Disk and ports are never oversubscribed.
        if (offer.Spec.Revocable == true)
        {
            resources[0].Revocable = new();
            resources[1].Revocable = new();
        }

        resources.RemoveAll(resource => resource is { Scalar.Value: 0 } or { Ranges.Range.Count: 0 });
        foreach (var resource in resources)
        {
            resource.Role = "*";
            resource.AllocationInfo = allocation;
        }

        var attributes = offer.Spec.NodeLabels?.Select(label =>
            new AgentAttribute { Name = label.Key, Type = ValueKind.Text, Text = new() { Value = label.Value } });
        return new()
        {
            Id = new() { Value = offer.Metadata.Name },
            FrameworkId = _frameworkId,
            AgentId = new() { Value = node },
            Hostname = node,
            // Frameworks read the node's address from this. Agents have no port.
            Url = new() { Scheme = "http", Address = new() { Hostname = node, Ip = address ?? "", Port = 0 } },
            AllocationInfo = allocation,
            Resources = { resources },
            Attributes = { attributes ?? [] },
        };

        static Resource Scalar(string name, double value) =>
            new() { Name = name, Type = ValueKind.Scalar, Scalar = new() { Value = value } };
    }

    private sealed record Delivery(TaskUpdate Update, long At);
}
