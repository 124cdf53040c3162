using ControlPlane.Agent.Transfers;

namespace ControlPlane.Tests.Agent.Transfers;

public sealed class StagingBudgetTests
{
    [Fact]
    public void Concurrent_backups_share_one_capacity()
    {
        var budget = new StagingBudget(_ => 100);
        Assert.True(budget.TryReserve(".", 60));
        Assert.False(budget.TryReserve(".", 60));
        Assert.True(budget.TryReserve(".", 40));
        budget.Adjust(-60);
        Assert.True(budget.TryReserve(".", 60));
    }

    [Fact]
    public void A_disk_that_has_filled_since_the_first_reservation_rejects_the_next()
    {
        var availableBytes = 100L;
        var budget = new StagingBudget(_ => availableBytes);
        Assert.True(budget.TryReserve(".", 10));
        availableBytes = 5;
        Assert.False(budget.TryReserve(".", 10));
    }
}
