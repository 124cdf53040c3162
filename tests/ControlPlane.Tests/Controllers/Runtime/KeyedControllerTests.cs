using System.Collections.Concurrent;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Controllers.Runtime;

public sealed class KeyedControllerTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_failed_key_is_requeued_with_or_without_a_delay_callback(bool hasCallback)
    {
        var api = new TestApi(TimeProvider.System);
        var context = new ControllerContext(api, new(api, TimeProvider.System, NullLogger.Instance),
            new(api, TimeProvider.System, NullLogger.Instance), TimeProvider.System, NullLogger.Instance);
        var controller = new FailingController(context, failures: 3, hasCallback);
        using var stop = new CancellationTokenSource();
        controller.Wake("key");
        var running = controller.RunAsync(stop.Token);
        await controller.Succeeded.OrTimeoutAsync();
        Assert.Equal(4, controller.Attempts);
        Assert.Equal(hasCallback ? 3 : 0, controller.Delays.Count);
        await stop.CancelAsync();
        await running;
    }

    [Fact]
    public async Task A_backlog_is_not_processed_on_the_thread_that_starts_the_controller()
    {
        var api = new TestApi(TimeProvider.System);
        var controller = new FailingController(
            new(api, new InformerSet(api, TimeProvider.System, NullLogger.Instance),
                new EventRecorder(api, TimeProvider.System, NullLogger.Instance),
                    TimeProvider.System, NullLogger.Instance),
            failures: 0, hasCallback: false);
        for (var key = 0; key < 100; key++) controller.Wake($"{key}");
        using var stop = new CancellationTokenSource();

        var (running, attempts) = await Task.Factory.StartNew(
            () => (controller.RunAsync(stop.Token), controller.Attempts), CancellationToken.None,
            TaskCreationOptions.None, new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);

        Assert.Equal(0, attempts);
        await controller.Succeeded.OrTimeoutAsync();
        await stop.CancelAsync();
        await running;
    }

    private sealed class FailingController(ControllerContext context, int failures, bool hasCallback)
        : KeyedController<string>(context, "stubborn", workers: 1)
    {
        private readonly TaskCompletionSource _succeeded = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task Succeeded => _succeeded.Task;

        public int Attempts { get; private set; }

        public ConcurrentQueue<TimeSpan> Delays { get; } = [];

        public void Wake(string key) => Queue.Add(key);

        protected override Task WhenReadyAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        protected override Task<SyncResult> SyncAsync(string key, CancellationToken cancellationToken)
        {
            if (++Attempts <= failures)
            {
                return Task.FromResult(hasCallback ? SyncResult.Failed(Delays.Enqueue) : SyncResult.Failed());
            }

            _succeeded.TrySetResult();
            return Task.FromResult(SyncResult.Done());
        }
    }
}
