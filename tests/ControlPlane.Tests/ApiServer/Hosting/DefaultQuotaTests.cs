using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.ApiServer.Hosting;

public sealed class DefaultQuotaTests
{
    [Theory]
    [InlineData(768, 2048, 1, 128)] // A new cluster in a cgroup of 1 GiB.
    [InlineData(65_536, 2048, 1, 2048)]
    [InlineData(65_536, 8192, 1, 8192)] // An earlier --quota is kept if the memory suffices.
    [InlineData(6144, 128, 100, 1024)] // The servers got more memory.
    [InlineData(768, 2048, 128, 192)] // An upgraded cluster can still grow by half,
    [InlineData(768, 2048, 200, 256)] // up to a third of the heap,
    [InlineData(768, 2048, 600, 600)] // and always fits.
    [InlineData(768, 192, 190, 192)] // The quota does not follow growing data,
    [InlineData(768, 192, 10, 128)] // but shrinking data.
    public void The_quota_follows_from_memory_and_never_falls_below_the_data(
        long heapMiB, long currentMiB, long usedMiB, long expectedMiB) =>
        Assert.Equal(expectedMiB << 20, DefaultQuota.For(heapMiB << 20, currentMiB << 20, () => usedMiB << 20));

    [Theory]
    [InlineData(false, 128)]
    [InlineData(true, 2048)]
    public async Task The_leader_sets_it_unless_there_is_a_flag(bool hasFlag, long expectedMiB)
    {
        var store = new LocalStore();
        var removed = new JsonObject { ["heapBytes"] = 1 << 20, ["hasFlag"] = false };
        await new KeyRecords(store, "memory").PutAsync($"{new MemberId(7)}", removed, default);

        await new DefaultQuota(store, 768 << 20, hasFlag, () => 0, NullLogger.Instance).SyncAsync(default);

        Assert.Equal(expectedMiB << 20, store.Latest.QuotaBytes);
    }
}
