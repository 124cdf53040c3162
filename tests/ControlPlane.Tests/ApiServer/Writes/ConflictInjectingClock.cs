using System.Text;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Tests.ApiServer.Writes;

/// <summary>
/// Rewrites an object when the time is read, a given number of times. The server reads the time between reading the
/// store and committing, so each rewrite makes one attempt conflict.
/// </summary>
internal sealed class ConflictInjectingClock(string key) : TimeProvider
{
    public LocalStore Store { get; } = new();

    public int ConflictsLeft { get; set; }

    public override DateTimeOffset GetUtcNow()
    {
        if (ConflictsLeft == 0) return base.GetUtcNow();
        ConflictsLeft--;
        var record = Store.Latest.Get(Encoding.UTF8.GetBytes(key))!;
        Assert.True(Store.ProposeAsync(
            new Transaction([], [new Operation.Put(record.Key, record.Value, LeaseId.None)], []),
            CancellationToken.None).IsCompleted);
        return base.GetUtcNow();
    }
}
