using ControlPlane.Agent.Devices;
using ControlPlane.Harness;
using ControlPlane.Platform;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Devices;

public sealed class DeviceRegistrarTests
{
    [Fact]
    [Trait("FeatureOff", "device-plugins")]
    public async Task Without_the_feature_no_plugin_can_register()
    {
        using var scratch = new Scratch();
        var time = new FakeTimeProvider();
        await using var tasks = new TaskSupervisor(NullLogger.Instance, time);
        var inventory = new DeviceInventory(scratch.DirectoryPath, tasks, time);
        var registrar = new DeviceRegistrar(scratch.DirectoryPath, inventory, new TestApi(), "n1", null!, tasks, time);

        await registrar.ServeAsync(TestContext.Current.CancellationToken);
        await Eventually.BecomesAsync(() => Task.FromResult(registrar.MissingFeature),
            missing => missing == "device-plugins");
        Assert.False(inventory.IsEnabled);
        Assert.False(File.Exists(scratch["kubelet.sock"]));
    }
}
