using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.StatefulSets;

namespace ControlPlane.Tests.Controllers.StatefulSets;

public sealed class VacatedNamesTests
{
    [Fact]
    public void A_name_stays_free_for_a_second_unless_the_controller_deleted_its_pod()
    {
        var names = new VacatedNames();
        var rolled = PodOf("db-1");
        Assert.Empty(names.Observe([PodOf("db-0"), rolled], TimeSpan.Zero));
        names.IgnoreDeletionsOf(new Plan().Delete(rolled));

        Assert.Equal(["db-0"], names.Observe([], TimeSpan.FromSeconds(5)).Keys);
        Assert.Equal(TimeSpan.FromSeconds(0.25), names.Observe([], TimeSpan.FromSeconds(5.75))["db-0"]);
        Assert.Empty(names.Observe([], TimeSpan.FromSeconds(6)));
    }

    private static Pod PodOf(string name) =>
        new() { Metadata = new() { Namespace = "ns", Name = name, Uid = $"uid-{name}" } };
}
