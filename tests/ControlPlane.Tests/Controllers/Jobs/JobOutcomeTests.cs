using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Controllers.Jobs;

namespace ControlPlane.Tests.Controllers.Jobs;

public sealed class JobOutcomeTests
{
    [Theory]
    [InlineData("x", "", false)]
    [InlineData("", "0", false)]
    [InlineData("0,x", "0", false)]
    [InlineData("1-0", "0", false)]
    [InlineData("7", "0", false)]
    [InlineData("0-1", "0", false)]
    [InlineData("0", "0", true)]
    public void A_success_rule_that_names_no_valid_index_is_never_met(string indexes, string completed, bool isMet)
    {
        var policy = new SuccessPolicy { Rules = [new(SucceededIndexes: indexes)] };
        Assert.Equal(isMet, JobOutcome.FromSuccessPolicy(policy, IndexSet.Parse(completed), 2) is not null);
    }
}
