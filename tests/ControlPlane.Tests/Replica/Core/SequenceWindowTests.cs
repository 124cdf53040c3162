using ControlPlane.Replica.Core;
using CsCheck;

namespace ControlPlane.Tests.Replica.Core;

public sealed class SequenceWindowTests
{
    [Fact]
    public void It_holds_what_a_sorted_set_would() =>
        Gen.Select(Gen.ULong[0, 5000], Gen.Bool).Array[0, 300].ForAll(steps =>
    {
        var window = new SequenceWindow(1, []);
        var plain = new SortedSet<ulong>();
        ulong floor = 1;
        foreach (var (number, isFloor) in steps)
        {
            if (isFloor)
            {
                // The floor usually rises a little, and occasionally jumps far past the window.
                var raised = number < 100 ? number * 40 : floor + number % 70;
                window.RaiseFloor(raised);
                if (raised > floor) floor = raised;
                plain.RemoveWhere(below => below < floor);
            }
            else
            {
                Assert.Equal(number >= floor && plain.Add(number), window.TryAdd(number));
            }

            Assert.Equal(floor, window.Floor);
            Assert.Equal(plain, window.Numbers);
        }
    });
}
