using ControlPlane.Api.Kinds.Jobs;
using CsCheck;

namespace ControlPlane.Tests.Api.Kinds;

public sealed class IndexSetTests
{
    private static readonly Gen<int[]> Indexes = Gen.Int[0, 30].Array[0, 25];

    [Theory]
    [InlineData("", "")]
    [InlineData("0", "0")]
    [InlineData("1,0", "0,1")]
    [InlineData("0,2,1", "0-2")]
    [InlineData("1,3,4,5,7", "1,3-5,7")]
    public void Two_consecutive_indexes_stay_separate_and_three_become_a_range(string indexes, string text) =>
        Assert.Equal(text,
            IndexSet.From(indexes.Split(',', StringSplitOptions.RemoveEmptyEntries).Select(int.Parse)).ToString());

    [Fact]
    public void A_set_of_intervals_is_a_set() => Gen.Select(Indexes, Indexes).ForAll((left, right) =>
    {
        var union = IndexSet.From(left).Union(IndexSet.From(right));
        var plain = left.Union(right).ToHashSet();
        return union.Count == plain.Count
            && Enumerable.Range(0, 32).All(index => union.Contains(index) == plain.Contains(index))
            && IndexSet.From(left).CountIn(IndexSet.From(right)) == left.Intersect(right).Count();
    });

    [Fact]
    public void Formatting_and_parsing_round_trip() =>
        Indexes.ForAll(indexes =>
            Assert.Equal($"{IndexSet.From(indexes)}", $"{IndexSet.Parse($"{IndexSet.From(indexes)}")}"));

    [Fact]
    public void Indexes_beyond_the_number_of_completions_are_left_out() =>
        Assert.Equal("0,2,3", IndexSet.Parse("0,2-9,12", 4).ToString());
}
