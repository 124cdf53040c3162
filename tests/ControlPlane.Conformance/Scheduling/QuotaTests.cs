namespace ControlPlane.Conformance.Scheduling;

/// <summary>Creates a ResourceQuota with kubectl and checks its usage and enforcement.</summary>
public sealed class QuotaTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task A_quota_is_created_described_and_enforced()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "quota";
        await kubectl.OkAsync("create", "namespace", space);
        Assert.Equal(
            "resourcequota/team created\n",
            await kubectl.OkAsync("-n", space, "create", "quota", "team", "--hard=count/secrets=1,pods=2"));
        await kubectl.OkAsync("-n", space, "create", "secret", "generic", "a");
        var rejection = await kubectl.RejectedAsync("", "-n", space, "create", "secret", "generic", "b");
        Assert.Contains("exceeded quota: team, requested: count/secrets=1, used: count/secrets=1, limited:"
            + " count/secrets=1", rejection);
        var described = await kubectl.OkAsync("-n", space, "describe", "quota", "team");
        Assert.Matches(@"count/secrets\s+1\s+1\n", described);
        Assert.Matches(@"pods\s+0\s+2\n", described);
        Assert.Matches(@"team\s.*count/secrets: 1/1, pods: 0/2", await kubectl.OkAsync("-n", space, "get", "quota"));
    }
}
