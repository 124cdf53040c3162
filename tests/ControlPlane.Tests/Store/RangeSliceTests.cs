using System.Buffers;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.Trees;
using Record = ControlPlane.Store.Record;

namespace ControlPlane.Tests.Store;

public sealed class RangeSliceTests
{
    private int _keyReads;

    [Fact]
    public void Slices_of_any_two_revisions_agree_with_a_scan()
    {
        var random = new Random(1);
        var trees = new List<RecordTree> { default };
        for (var revision = 1; revision < 300; revision++)
        {
            var tree = trees[^1];
            for (var count = random.Next(40); count > 0; count--)
            {
                var record = RecordOf(random.Next(2000), revision);
                tree = random.Next(300) < revision ? tree.Remove(record.Key.Span, out _) : tree.Put(record, out _);
            }

            trees.Add(tree);
            var start = KeyOf(random.Next(1000));
            var end = KeyOf(random.Next(2100));
            var from = trees[random.Next(trees.Count)];
            var to = trees[^random.Next(1, 3)];
            List<Record> before = [.. from.Range(start, end)], after = [.. to.Range(start, end)];
            var changes = new RangeSlice(to, start, end).ChangesFrom(new(from, start, end)).ToList();
            Assert.True(before.Except(after).SequenceEqual(changes.Select(one => one.Before).OfType<Record>()));
            Assert.True(after.Except(before).SequenceEqual(changes.Select(one => one.After).OfType<Record>()));

            var max = after.Select(record => record.Modified.Value).DefaultIfEmpty().Max();
            Assert.Equal((false, true), (IsBelow(to, start, end, max), IsBelow(to, start, end, max + 1)));
        }
    }

    [Theory]
    [InlineData(1_000)]
    [InlineData(50_000)]
    public void Finding_and_guarding_against_one_change_reads_few_keys(int count)
    {
        var start = KeyOf(10);
        var end = KeyOf(count - 10);
        var before = RecordTree.FromSorted(Enumerable.Range(0, count).Select(number => RecordOf(number, 1)));
        var after = before.Put(RecordOf(count / 2, 2), out _).Remove(KeyOf(0), out _);
        _keyReads = 0;
        Assert.Single(new RangeSlice(after, start, end).ChangesFrom(new(before, start, end)));
        Assert.True(IsBelow(after, start, end, 3));
        Assert.InRange(_keyReads, 1, 150);
    }

    private static bool IsBelow(RecordTree tree, byte[] start, byte[] end, long revision) => ChosenBranch.Of(
        new([new Compare.ModifiedRevision(start, Comparison.Less, new(revision)) { End = end }], [], []), tree)
        .Succeeded;

    private static byte[] KeyOf(int number) => Keys.Bytes($"{number:d6}").ToArray();

    private Record RecordOf(int number, long revision) =>
        new(new CountedKey(KeyOf(number), this).Memory, default, new Revision(1), new Revision(revision), 1,
            LeaseId.None);

    private sealed class CountedKey(byte[] bytes, RangeSliceTests test) : MemoryManager<byte>
    {
        public override Span<byte> GetSpan()
        {
            test._keyReads++;
            return bytes;
        }

        public override MemoryHandle Pin(int elementIndex = 0) => throw new NotSupportedException();

        public override void Unpin() => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
        }
    }
}
