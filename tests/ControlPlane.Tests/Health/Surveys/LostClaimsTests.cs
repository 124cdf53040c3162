using ControlPlane.Health.Surveys;

namespace ControlPlane.Tests.Health.Surveys;

public sealed class LostClaimsTests
{
    [Theory]
    [InlineData("team/shop.postgres-17", "app db restore postgres --time latest -a shop -n team")]
    [InlineData("team/shop.redis-8", "volume restore -n team shop.redis-8 --replace")]
    [InlineData("team/data-postgres-0", "volume restore -n team data-postgres-0 --replace")]
    public void Only_the_PostgreSQL_of_an_app_is_recovered_from_its_archive(string claim, string command) =>
        Assert.Equal($"controlplane {command}", LostClaims.RestoreCommandOf(claim));
}
