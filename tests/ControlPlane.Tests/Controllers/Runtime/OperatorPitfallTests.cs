using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Runtime;

/// <summary>Regression tests for bugs that have been reported against other operator frameworks.</summary>
public sealed class OperatorPitfallTests : IAsyncLifetime
{
    private readonly TestApi _api = new(TimeProvider.System);
    private readonly CancellationTokenSource _leadership = new();
    private Task _running = Task.CompletedTask;

    public ValueTask InitializeAsync()
    {
        Reported.Clear();
        _running = new ControllerManager(
            _api, context => [new ReconcilerController<Pod, Reported>(context, new(), 8)]).RunAsync(_leadership.Token);
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await _leadership.CancelAsync();
        await _running;
        _leadership.Dispose();
    }

    [Fact]
    public async Task A_timed_requeue_survives_a_status_write()
    {
        Make("again");
        await PhaseAsync("again", "Succeeded");
        Assert.True(Reported.CountOf("again") >= 5);
    }

    [Fact]
    public async Task An_object_is_still_reconciled_after_exceptions()
    {
        Make("throws");
        await PhaseAsync("throws", "Succeeded");
        Assert.True(Reported.CountOf("throws") >= 3);
    }

    [Fact]
    public async Task No_two_reconciles_of_one_object_run_at_once()
    {
        var pod = Make("once");
        for (var i = 0; i < 200; i++)
        {
            Change(pod, $"{i}");
        }

        Change(pod, "last");
        await PhaseAsync("once", "Succeeded");
        Assert.False(Reported.HasOverlapped);
    }

    private void Change(ResourceObject pod, string text) => _api.Patch(pod.Key, new()
    {
        ["metadata"] = new JsonObject { ["annotations"] = new JsonObject { ["change"] = text } },
    });

    private ResourceObject Make(string name) => _api.Create(Pod.Resource, Parse(
        $$$"""{"metadata":{"name":"{{{name}}}"},"spec":{"containers":[{"name":"c","image":"i"}]}}"""));

    private Task PhaseAsync(string name, string phase) =>
        _api.Until(() => _api.Find<Pod>("ns", name)?.Status.Phase == phase ? _api : null, phase);

    private static JsonObject Parse(string json) => (JsonObject)JsonNode.Parse(json)!;

    private sealed class Reported : IReconciler<Pod>
    {
        private static readonly ConcurrentDictionary<string, int> Counts = [];
        private static readonly TimeSpan Soon = TimeSpan.FromMilliseconds(1);
        private static int _running;

        public static bool HasOverlapped { get; private set; }

        public static string Name => "reported-controller";

        public static Interest Interest => Interest.For<Pod>();

        public static void Clear()
        {
            Counts.Clear();
            HasOverlapped = false;
        }

        public static int CountOf(string name) => Counts.GetValueOrDefault(name);

        public Plan Reconcile(Pod pod, World world)
        {
            var count = Counts.AddOrUpdate(pod.Metadata.Name, 1, (_, before) => before + 1);
            return pod.Metadata.Name switch
            {
                // The first reconcile writes the status. The others are triggered only by the timer.
                "again" => SetPhase(pod, count < 5 ? "Running" : "Succeeded").RequeueAfter(Soon),
                "throws" when count < 3 => throw new InvalidOperationException("not yet"),
                "once" => Alone(pod),
                _ => SetPhase(pod, "Succeeded"),
            };
        }

        private static Plan Alone(Pod pod)
        {
            if (Interlocked.Increment(ref _running) > 1) HasOverlapped = true;
            // Give other workers a chance to overlap.
            Thread.Yield();
            Interlocked.Decrement(ref _running);
            return pod.Metadata.Annotations?.GetValueOrDefault("change") == "last" ? SetPhase(pod, "Succeeded") : new();
        }

        private static Plan SetPhase(Pod pod, string phase) =>
            new Plan().SetStatus(pod, pod with { Status = pod.Status with { Phase = phase } });
    }
}
