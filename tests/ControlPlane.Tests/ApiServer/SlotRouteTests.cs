using ControlPlane.Api.Kinds.Workflows;

namespace ControlPlane.Tests.ApiServer;

/// <summary>The route of <c>workflow backfill</c>. <c>.ci/long laptops</c> calls it from Windows.</summary>
public sealed class SlotRouteTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Theory]
    [InlineData("0 6 * * *", "Europe/Paris", "2025-03-29", 200, "2025-03-29T05:00:00Z 2025-03-30T04:00:00Z")]
    [InlineData("R/P1D", null, "2025-03-30", 200, "2025-03-30T12:00:00Z")]
    [InlineData("0 6 * * *", null, "9999-12-31T23:59:59Z", 200, "")]
    [InlineData("0 6 * * *", "Mars", "2025-03-29", 400, "")]
    [InlineData("0 6 * * *", null, "yesterday", 400, "")]
    [InlineData("nightly", null, "2025-03-29", 400, "")]
    [InlineData("@every 1s", null, "2025-03-29", 400, "")]
    public async Task Any_user_gets_the_slots_in_the_zone_of_the_server(
        string schedule, string? zone, string from, int code, string slots)
    {
        using var joe = server.Client(ServerFixture.NobodyToken);
        var range = new SlotRange(schedule, zone, null, "2025-01-01T12:00:00Z", from, "2025-03-30");
        var (status, response) =
            await ServerFixture.SendAsync(joe, "POST", SlotRange.Route, range.ToJson().ToJsonString());
        Assert.Equal(code, status);
        Assert.Equal(slots, string.Join(' ', response.Texts("slots")));
    }
}
