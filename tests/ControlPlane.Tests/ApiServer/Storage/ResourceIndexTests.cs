using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.ApiServer.Storage;

public sealed class ResourceIndexTests
{
    [Theory]
    [InlineData(20_000, true)]
    [InlineData(20_001, false)]
    public async Task Every_change_is_applied_and_a_long_backlog_leaves_the_thread_pool(int count, bool isOnPool)
    {
        var store = new StoreState();
        var index = new RecordingIndex();
        var pod = """{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a"}}"""u8.ToArray();
        var put = new Operation.Put(ObjectKeys.Of(Pod.Resource, "n", "a"), pod, LeaseId.None);
        index.Advance(store.View);
        for (var number = 0; number < count; number++) store.Apply(new Transaction([], [put], []));

        await Task.Run(async () => await index.AdvanceAsync(store.View));

        Assert.Equal(store.View.Revision.Value, index.Revision);
        Assert.Equal(Enumerable.Repeat(isOnPool, count), index.WasOnPool);
    }

    private sealed class RecordingIndex() : ResourceIndex(Pod.Resource, new(NullLogger.Instance))
    {
        public List<bool> WasOnPool { get; } = [];

        protected override void Reset(long revision) => WasOnPool.Clear();

        protected override void Apply(ReadOnlySpan<byte> key, ControlPlane.Store.Record? record, long revision) =>
            WasOnPool.Add(Thread.CurrentThread.IsThreadPoolThread);
    }
}
