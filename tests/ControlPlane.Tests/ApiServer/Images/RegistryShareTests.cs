using ControlPlane.ApiServer.Images;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Images;

public sealed class RegistryShareTests
{
    [Fact]
    public void A_team_that_fills_the_registry_leaves_half_to_the_others()
    {
        using var scratch = new Scratch();
        var options = new ImageRegistryOptions(scratch["registry"]) { QuotaBytes = 1000, FreeMinBytes = 0 };
        var blobs = new BlobStore(options, TimeProvider.System);
        var count = 0;
        while (Record.Exception(() => blobs.Charge("research", 100, isUpload: true)) is null) count++;
        Assert.Equal(5, count);
        Assert.Null(Record.Exception(() => blobs.Charge("shop", 400, isUpload: true)));

        // A copy from another server.
        Assert.Null(Record.Exception(() => blobs.Charge("research", 100)));
    }

    [Theory]
    [InlineData(30, 20)]
    [InlineData(1000, 250)]
    public void The_default_quota_grows_with_the_disk(long diskGiB, long quotaGiB) =>
        Assert.Equal(quotaGiB << 30, ImageRegistryOptions.QuotaFor(diskGiB << 30));
}
