using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class FloodTests
{
    [Fact]
    public async Task An_object_is_deleted_while_a_controller_writes_it_without_a_pause()
    {
        var clock = new ConflictInjectingClock("/registry/core/configmaps/default/a");
        await using var host = await ApiServerHost.StartAsync(
            ServerFixture.Options() with { Time = clock }, clock.Store, CancellationToken.None);
        await host.Ready.OrTimeoutAsync();
        await host.Client.CreateAsync(
            ConfigMap.Resource, "default", """{"metadata":{"name":"a"}}"""u8.ToArray(), new(), CancellationToken.None);
        clock.ConflictsLeft = 50;
        await host.Client.DeleteAsync(new(ConfigMap.Resource, "default", "a"), new(), CancellationToken.None);
        Assert.Equal(0, clock.ConflictsLeft);
    }
}
