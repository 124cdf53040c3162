using ControlPlane.ApiServer.Context;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class IdSourceTests
{
    [Fact]
    public void Uids_are_random_uuids_and_none_comes_twice()
    {
        var ids = new IdSource();
        var uids = Enumerable.Range(0, 10_000).AsParallel().Select(_ => ids.NewUid()).ToList();

        Assert.Equal(uids.Count, uids.Distinct().Count());
        Assert.All(uids, uid => Assert.Matches(
            "^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$", uid));
    }
}
