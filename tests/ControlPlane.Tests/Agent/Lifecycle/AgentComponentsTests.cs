using System.Collections.Concurrent;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Lifecycle;

public sealed class AgentComponentsTests : IAsyncDisposable
{
    private readonly ConcurrentQueue<string> _calls = new();
    private readonly TaskSupervisor _tasks;
    private readonly AgentComponents _components;

    public AgentComponentsTests()
    {
        _tasks = new(new LineLogger(_calls.Enqueue), new FakeTimeProvider());
        _components = new(_tasks);
    }

    [Fact]
    public async Task Components_start_in_order_and_stop_in_reverse_after_the_shared_tasks()
    {
        Add("a");
        Add("b");
        await _components.StartAsync();
        RunTask();
        _components.OnNodeChanged(new Node { Metadata = new() { Name = "n1" } });
        await _components.ServeAsync(default);
        _components.OnPodsSynced(new HashSet<string>());
        await _components.TearDownAsync(default);
        await _components.DisposeAsync();
        await _components.DisposeAsync();

        Assert.Equal(
            [
                "start a", "start b", "node a", "node b", "serve a", "serve b", "pods a", "pods b",
                "tear down b", "tear down a", "task ended", "dispose b", "dispose a",
            ],
            _calls);
    }

    [Fact]
    public async Task A_failure_halfway_through_the_start_stops_what_has_started()
    {
        Add("a");
        Add("b", failsAt: "start");
        Add("c");
        RunTask();

        var error = await Assert.ThrowsAsync<IOException>(_components.StartAsync);
        Assert.Equal("start b failed", error.Message);
        Assert.Equal(["start a", "start b", "task ended", "dispose c", "dispose b", "dispose a"], _calls);
    }

    [Fact]
    public async Task A_component_that_is_slow_to_serve_delays_the_pods_but_no_other_component()
    {
        var ready = new TaskCompletionSource();
        Add("a").Serving = ready.Task;
        Add("b");

        var serving = _components.ServeAsync(default);
        Assert.Equal(["serve a", "serve b"], _calls);
        Assert.False(serving.IsCompleted);
        ready.SetResult();
        await serving;
    }

    [Fact]
    public async Task A_failed_teardown_leaves_the_earlier_components_in_place()
    {
        Add("a");
        Add("b", failsAt: "tear down");

        await Assert.ThrowsAsync<IOException>(() => _components.TearDownAsync(default));
        Assert.Equal(["tear down b"], _calls);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failed_disposal_is_logged_and_the_other_components_are_disposed(bool isCanceled)
    {
        Add("a");
        Add("b", failsAt: "dispose").IsFailureCancellation = isCanceled;

        await _components.DisposeAsync();
        Assert.Equal(["dispose b", "task agent-shutdown failed for Recorder: dispose b failed", "dispose a"], _calls);
    }

    [Fact]
    public async Task An_agent_runs_nothing_until_started_and_recovers_volumes_then_pods_before_it_registers()
    {
        TaskSupervisor.BeforeStart.Value = _calls.Enqueue;
        await using var agent = new TestAgent();
        Assert.Empty(_calls);

        await agent.Host.StartAsync(default);
        string[] ordered = ["volumes-in-use", "pod-sync", "pod-recovery", "node-leases"];
        Assert.Equal(ordered, _calls.Where(ordered.Contains).Distinct());
    }

    public ValueTask DisposeAsync() => _components.DisposeAsync();

    private Recorder Add(string name, string? failsAt = null) => _components.Add(new Recorder(name, failsAt, _calls));

    private void RunTask() => _tasks.Run("test-component", async stopping =>
    {
        await new TaskCompletionSource().Task.WaitAsync(stopping)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _calls.Enqueue("task ended");
    });

    private sealed class Recorder(string name, string? failsAt, ConcurrentQueue<string> calls)
        : IAgentComponent, IDisposable
    {
        public Task Serving { get; set; } = Task.CompletedTask;

        public bool IsFailureCancellation { get; set; }

        public void Start() => Record("start");

        public void OnNodeChanged(Node node) => Record("node");

        public Task ServeAsync(CancellationToken stopping)
        {
            Record("serve");
            return Serving;
        }

        public void OnPodsSynced(IReadOnlySet<string> uids) => Record("pods");

        public Task TearDownAsync(CancellationToken cancellationToken)
        {
            Record("tear down");
            return Task.CompletedTask;
        }

        public void Dispose() => Record("dispose");

        private void Record(string step)
        {
            calls.Enqueue($"{step} {name}");
            if (step != failsAt) return;
            var message = $"{step} {name} failed";
            throw IsFailureCancellation ? new TaskCanceledException(message) : new IOException(message);
        }
    }
}
