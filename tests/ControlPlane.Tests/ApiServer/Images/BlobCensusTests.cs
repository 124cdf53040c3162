using ControlPlane.ApiServer.Images;
using ControlPlane.Replica;

namespace ControlPlane.Tests.ApiServer.Images;

/// <summary>A cluster is one letter per member: <c>h</c>as the blob, <c>m</c>isses it, or is <c>s</c>ilent.</summary>
public sealed class BlobCensusTests
{
    private static readonly BlobId Blob = BlobId.Of("uid", [1]);

    [Theory]
    [InlineData("hhh", null)]
    [InlineData("hhm", "without s0, no majority of the servers would have a/b:1 (s2: full)")]
    [InlineData("hhs", "(s2: it is stopped")]
    [InlineData("hhhm", null)]
    [InlineData("hmhH", "(s1: full)")]
    [InlineData("Hmmm", "without s0")]
    [InlineData("mhm", null)]
    [InlineData("mmm", null)]
    [InlineData("shm", null)]
    [InlineData("smm", "s0 may have the only copy of a/b:1")]
    public void Removing_the_first_member_must_leave_enough_copies(string cluster, string? objection) =>
        AssertObjection(objection, cluster, census => census.ObjectionToRemoving(census.Members[0]));

    [Theory]
    [InlineData("Hhm", null)]
    [InlineData("Mhm", "s0 lacks 1 image blobs: full")]
    [InlineData("Shh", "s0 does not report")]
    [InlineData("Mmm", null)]
    public void A_learner_needs_every_blob_that_it_can_get(string cluster, string? objection) =>
        AssertObjection(objection, cluster, census => census.ObjectionToPromoting(census.Members[0]));

    // A capital letter is a learner.
    private static void AssertObjection(string? expected, string cluster, Func<BlobCensus, string?> objectionOf)
    {
        var members = cluster.Select((letter, index) => new MemberStatus(
            new((ulong)index), $"s{index}", "", char.IsUpper(letter) ? MemberRole.Learner : MemberRole.Follower, null));
        var reports = cluster.ToLowerInvariant().Index().Where(member => member.Item != 's').Select(member =>
            new BlobReport($"{member.Index}", member.Item == 'm' ? [Blob] : new HashSet<BlobId>(), "full"));
        var census = new BlobCensus(
            [.. members], [new("a/b:1", [Blob])], [.. reports.Select(one => BlobReport.Parse(one.ToDocument()))]);
        if (expected is null) Assert.Null(objectionOf(census));
        else Assert.Contains(expected, objectionOf(census));
        Assert.Null(objectionOf(census with { Images = [], Reports = [] }));
    }
}
