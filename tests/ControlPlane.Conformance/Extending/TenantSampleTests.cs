using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Extending;

/// <summary>Runs <c>samples/tenant.cs</c> with a real PostgreSQL, and the rights that it gets when added.</summary>
public sealed class TenantSampleTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly DevShop _shop = new(output);

    public ValueTask DisposeAsync() => _shop.DisposeAsync();

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "plugins")]
    public async Task A_tenant_gets_a_database_that_its_server_and_its_schedule_use()
    {
        await _shop.StartAsync();
        File.Copy(Path.Combine(Repository.Root, "samples/tenant.cs"), _shop.Scratch["tenant.cs"]);
        Assert.Contains("pods/exec", await _shop.RunAsync("plugin add tenant.cs --allow-in default"));

        var version = DatabaseImages.BuildPostgres().Version;
        var psql = $"/usr/lib/postgresql/{version}/bin/psql $DATABASE_URL -c";
        _shop.Write("tenant.yaml", $$"""
            apiVersion: example.dev/v1
            kind: Tenant
            metadata: {name: acme}
            spec:
              image: postgres:{{version}}
              postgres: {{version}}
              command: until {{psql}} 'create table if not exists visits ()'; do sleep 1; done; sleep 9999
              cleanup: {{psql}} 'delete from visits'
              schedule: '* * * * *'
            """);
        await _shop.RunAsync("apply -f shop/tenant.yaml");
        using var cluster = new JsonCluster(_shop.KubeConfig);
        await cluster.UntilAsync("/apis/example.dev/v1/namespaces/default/tenants/acme",
            tenant => tenant.Flag("status", "ready") == true);
        await cluster.UntilAsync("/apis/batch/v1/namespaces/default/cronjobs/acme",
            schedule => schedule.At("status", "lastSuccessfulTime") is not null);

        await cluster.CreateAsync("/api/v1/namespaces", "metadata: {name: other}");
        await _shop.RunAsync("apply -n other -f shop/tenant.yaml");
        await cluster.UntilAsync("/api/v1/namespaces/other/events",
            events => events.Items("items").Any(one => one.Text("message").Contains("--allow-in other")));
    }
}
