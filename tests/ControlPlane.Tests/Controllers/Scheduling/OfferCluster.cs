using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>The API and the scheduler, with a clock that stands still until a test lets it run.</summary>
internal sealed class OfferCluster : IAsyncDisposable
{
    private readonly TickClock _clock = new();
    private CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private Exception? _failure;

    public OfferCluster() => Api = new(_clock);

    public TestApi Api { get; }

    public bool IsClockRunning { set => _clock.IsRunning = value; }

    public TimeSpan Elapsed => _clock.GetElapsedTime(0);

    public void Start(params Func<ControllerContext, IController>[] others)
    {
        var log = new LineLogger(_ => { }, error => _failure ??= error);
        var runtime = new ControllerManager(
            Api, context => [new SchedulingLoop(context), .. others.Select(make => make(context))], _clock, log);
        _running = runtime.RunAsync((_stop = new()).Token);
    }

    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running;
        Assert.Null(_failure);
    }

    public async ValueTask DisposeAsync() => await StopAsync();

    public void AddNode(string name, int cpu) => Api.Create(Node.Resource, Given.NodeDocument(name, cpu));

    /// <summary>Adds a queue and a namespace of the same name.</summary>
    public void AddQueue(string name, string spec = "")
    {
        Api.Create(Queue.Resource, Given.Parse($"{{'metadata':{{'name':'{name}'}},'spec':{{{spec}}}}}"));
        Api.Create(Namespace.Resource, Given.NamespaceDocument(name, name));
    }

    public void AddFramework(string name, string spec, string @namespace = "ns") => Api.Create(Framework.Resource,
        Given.Parse($"{{'metadata':{{'name':'{name}','namespace':'{@namespace}'}},'spec':{{{spec}}}}}"));

    public void AddPod(string name, int cpu, string @namespace = "ns", string more = "")
    {
        var pod = Given.PodDocument(name, Given.Requesting($"{cpu}", more));
        pod["metadata"]!["namespace"] = @namespace;
        Api.Create(Pod.Resource, pod);
    }

    public void Advance(TimeSpan span) => _clock.Advance(span);

    /// <summary>Reports revocable CPUs, as the node's agent would.</summary>
    public void Report(string node, int cpu, int ageSeconds = 0)
    {
        var report = new RevocableCapacity(cpu * 1000, 0, _clock.GetUtcNow().AddSeconds(-ageSeconds));
        Api.Patch(new(Node.Resource, null, node),
            Given.Parse($"{{'metadata':{{'annotations':{{'{RevocableCapacity.Annotation}':'{report}'}}}}}}"));
    }

    public void Remove(Pod pod) =>
        Api.Delete(new(Pod.Resource, pod.Metadata.Namespace, pod.Metadata.Name), new(GracePeriodSeconds: 0));

    /// <summary>Waits until exactly this many pods are terminating.</summary>
    public Task<List<Pod>> VictimsAsync(int count) => Api.Until(
        () => Api.All<Pod>().Where(pod => !pod.IsAlive).ToList() is var all && all.Count == count ? all : null,
        $"{count} terminating pods");

    public async Task<List<Pod>> FinishVictimsAsync(int count)
    {
        var victims = await VictimsAsync(count);
        victims.ForEach(Remove);
        return victims;
    }

    public Task<Offer> OfferAsync(string framework) => Api.Until(
        () => Api.All<Offer>().FirstOrDefault(offer => offer.IsOpen && offer.Spec.Framework == framework),
        $"an offer to {framework}");

    public Task<Pod> BoundAsync(string pod) =>
        Api.Until(() => Api.All<Pod>().FirstOrDefault(one => one.IsBound && one.Metadata.Name == pod), $"{pod} bound");

    public Task UntilAsync(Func<bool> holds, string what) => Api.Until(() => holds() ? "" : null, what);

    public Task RespondAsync(Offer offer, OfferResponse response) => Api.RespondToOfferAsync(
        new(Offer.Resource, offer.Metadata.Namespace, offer.Metadata.Name), response, WriteQuery.Default, default);

    /// <summary>Timers fire twenty times as fast as usual. While it runs, each one advances the clock.</summary>
    private sealed class TickClock : TimeProvider
    {
        private long _ticks;

        public bool IsRunning { get; set; }

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public void Advance(TimeSpan span) => Interlocked.Add(ref _ticks, span.Ticks);

        public override long GetTimestamp() => Interlocked.Read(ref _ticks);

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch.AddYears(56).AddTicks(GetTimestamp());

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            System.CreateTimer(
                _ =>
                {
                    if (IsRunning) Interlocked.Add(ref _ticks, TimeSpan.TicksPerSecond / 4);
                    callback(state);
                },
                null, Faster(dueTime), Faster(period));

        private static TimeSpan Faster(TimeSpan span) => span > TimeSpan.Zero ? span / 20 : span;
    }
}
