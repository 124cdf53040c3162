using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    [SlowFact]
    public async Task Rows_outlast_a_minor_update_a_major_upgrade_and_a_rebuilt_member()
    {
        var (postgres, _) = DatabaseImages.AddTo(_pool.Registry);
        Assert.SkipWhen(postgres >= 17, "needs a postgresql older than 17, as in Debian 12");
        await StartReplicasAsync(machineCount: 3);
        await DeployAsync($"postgres: {{version: {postgres}}}");
        await SqlAsync("create table t as select 1 n; create index on t (n)");

        PublishMinorRelease(postgres);
        await UpdateToMinorReleaseAsync();
        await CheckIndexesAsync();
        await SqlAsync("insert into t values (2)");

        await RunAsync("controlplane app db upgrade postgres 17 --image patroni:17");
        Assert.StartsWith("1,2\n17", await SqlAsync($"{Numbers}; show server_version"));
        await CheckIndexesAsync();

        await DeployAsOwnerAsync(Three);
        await SqlAsync("insert into t values (3)");
        var volume = await RunAsync(VolumeOfB);
        await RunAsync("controlplane app db rebuild postgres b");
        Assert.NotEqual(volume, await RunAsync(VolumeOfB));
        await EveryMemberHasAsync("1,2,3");
    }

    private void PublishMinorRelease(int postgres)
    {
        var fix = TestImage.Layer(TestImage.Text("fix", "fixed"));
        var layers = DatabaseImages.BuildPostgres().Image.Layers;
        _pool.Registry.Add($"library/postgres:{postgres}", TestImage.Of([], [.. layers, fix]));
    }

    private async Task UpdateToMinorReleaseAsync()
    {
        await RunAsync($"CONTROLPLANE_REGISTRIES={Mirrors} controlplane app db update postgres");
        Assert.Equal("fixed", await RunAsync("kubectl exec shop-postgres-0 -- cat /fix"));
    }
}
