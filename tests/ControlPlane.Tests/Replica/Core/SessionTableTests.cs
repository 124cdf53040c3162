using ControlPlane.Replica;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Tests.Replica.Core;

public sealed class SessionTableTests
{
    [Fact]
    public void A_request_is_accepted_once_in_any_order()
    {
        var table = new SessionTable();
        Assert.True(table.TryAdd(Request(2)));
        Assert.True(table.TryAdd(Request(1)));
        Assert.False(table.TryAdd(Request(2)));
        Assert.False(table.TryAdd(Request(1)));
    }

    [Fact]
    public void A_request_below_the_floor_is_discarded_and_still_a_duplicate()
    {
        var table = new SessionTable();
        for (ulong sequence = 1; sequence <= 1000; sequence++)
        {
            Assert.True(table.TryAdd(Request(sequence, oldestOpen: sequence)));
        }

        Assert.Single(table.Sessions.Single().Applied);
        Assert.False(table.TryAdd(Request(17)));
    }

    [Fact]
    public void A_request_from_an_earlier_incarnation_is_dropped()
    {
        var table = new SessionTable();
        Assert.True(table.TryAdd(Request(1, incarnation: 2)));
        Assert.False(table.TryAdd(Request(2, incarnation: 1)));
        Assert.True(table.TryAdd(Request(1, incarnation: 3)));
    }

    [Fact]
    public void A_copy_is_independent()
    {
        var table = new SessionTable();
        Assert.True(table.TryAdd(Request(1)));
        var copy = table.Copy();
        Assert.True(table.TryAdd(Request(2)));
        Assert.True(copy.TryAdd(Request(2)));
        Assert.False(copy.TryAdd(Request(1)));
    }

    private static RequestId Request(ulong sequence, ulong oldestOpen = 1, ulong incarnation = 1) =>
        new(new MemberId(9), incarnation, sequence, oldestOpen);
}
