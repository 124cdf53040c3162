using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Setup;
using ControlPlane.Replica;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Cli.Setup;

public sealed class UpgradeOrderTests
{
    [Theory]
    [InlineData(-1, 0, ListedMember.Unreachable, null)]
    [InlineData(-1, -1, ListedMember.Unreachable, "the server b is of an earlier release")]
    [InlineData(-1, null, ListedMember.Unreachable, "the server b has not reported its release")]
    [InlineData(-1, null, ListedMember.NotStarted, null)]
    [InlineData(0, null, ListedMember.Unreachable, null)]
    public void An_agent_also_waits_for_a_server_that_is_down(int floorStep, int? step, string state, string? wait)
    {
        var level = VersionLevel.Current + step;
        var member = new ListedMember("b", "2", "follower", "h:1", state, VersionLevel: level);
        var listing = new MemberListing([member], VersionFloor: VersionLevel.Current + floorStep);
        Assert.Equal(wait, UpgradeSteps.OlderMemberOf(listing));
    }

    [Fact]
    public async Task One_host_has_the_turn_until_it_releases_it()
    {
        var api = new TestApi();
        api.Create(Namespace.Resource, Given.NamespaceDocument("kube-system"));
        var first = new UpgradeTurn(api, "a");
        var second = new UpgradeTurn(api, "b");
        Assert.Null(await first.AcquireAsync(default));
        await second.ReleaseAsync(default);
        Assert.Equal("a", await second.AcquireAsync(default));
        Assert.Null(await first.AcquireAsync(default));
        await first.ReleaseAsync(default);
        Assert.Null(await second.AcquireAsync(default));
    }
}
