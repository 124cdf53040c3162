using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Api.Kinds;

public sealed class MillibyteWarningTests
{
    [Theory]
    [InlineData("memory", "128m", true)]
    [InlineData("ephemeral-storage", "500m", true)]
    [InlineData("memory", "128M", false)]
    [InlineData("memory", "2000m", false)]
    [InlineData("cpu", "128m", false)]
    public void A_fraction_of_a_byte_draws_a_warning(string resource, string amount, bool warns)
    {
        var pod = JsonNode.Parse($$"""
            {"spec": {"containers": [{"name": "a", "resources": {"limits": {"{{resource}}": "{{amount}}"} } }] } }
            """)!;
        var warnings = new List<string>();
        TypeWarningTable.All.Add(pod.AsObject(), Pod.Resource, warnings);
        var expected = $"spec.containers[0].resources.limits[{resource}]: fractional byte value \"{amount}\" is "
            + $"invalid, must be an integer; for mebibytes, write {amount[..^1]}Mi";
        Assert.Equal(warns ? expected : null, warnings.SingleOrDefault());
    }
}
