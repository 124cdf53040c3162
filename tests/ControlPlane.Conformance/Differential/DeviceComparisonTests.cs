using ControlPlane.Harness.Devices;

namespace ControlPlane.Conformance.Differential;

/// <summary>Runs one device plug-in under the real kubelet and under our agent.</summary>
public sealed class DeviceComparisonTests
{
    private const string Pods = $"/api/v1/namespaces/{ServerPair.Namespace}/pods", Resource = "example.com/w";

    [SlowFact]
    public async Task A_plugin_gets_the_same_calls_from_the_kubelet_and_from_the_agent()
    {
        await using var pair = new NodePair();
        var (real, ours) = await pair.RunAsync(RunAsync);

        TestContext.Current.TestOutputHelper?.WriteLine(string.Join('\n', [.. real, "", .. ours]));
        Assert.Equal(real, ours);
        Assert.Contains("b,c /dev/b /dev/c", ours);
    }

    private static async Task<string[]> RunAsync(PairedNode node)
    {
        await using var plugin = new TestDevicePlugin(
            Path.GetFullPath("../lib/kubelet/device-plugins", node.Out), Resource, "a", "b", "c");
        plugin.OnAllocate = grant =>
        {
            grant.Mounts.Add(new Agent.Devices.DeviceMount { Source = "/run/out", Target = "/out" });
            return Task.CompletedTask;
        };
        await plugin.StartAsync();
        await UntilAllocatableAsync(3);
        await CompleteAsync("reuse", $"initContainers: [{Container("init", 1)}], containers: [{Container("main", 2)}]");
        plugin.SetUnhealthy("c");
        await UntilAllocatableAsync(2);
        await CompleteAsync("restart", $"containers: [{Container("main", 1, "! mkdir /out/once")}]");
        await plugin.DisposeAsync();
        await UntilAllocatableAsync(0);
        await plugin.StartAsync();
        await UntilAllocatableAsync(3);
        await CompleteAsync("all", $"containers: [{Container("main", 3)}]");
        return [.. plugin.Calls, .. await File.ReadAllLinesAsync($"{node.Out}/seen")];

        Task UntilAllocatableAsync(int count) => node.Api.UntilAsync("/api/v1/nodes/node", now =>
            now.Text("status", "allocatable", Resource) == $"{count}"
            && now.Text("status", "capacity", Resource) == "3");

        async Task CompleteAsync(string name, string containers)
        {
            await node.Api.CreateAsync(Pods, $$"""
                metadata: {name: {{name}} }
                spec: { {{NodePair.PodFields}}, restartPolicy: OnFailure, {{containers}},
                  volumes: [{{HostImage.Volume}}] }
                """);
            await node.Api.UntilAsync($"{Pods}/{name}", pod => pod.Text("status", "phase") == "Succeeded");
        }
    }

    private static string Container(string name, int count, string last = "true") =>
        $"{{name: {name}, image: '{NodePair.Image}', resources: {{limits: {{{Resource}: {count}}}}}, "
        + $"volumeMounts: [{HostImage.Mount}], command: [sh, -c, 'echo $DEVICES /dev/? >> /out/seen; {last}']}}";
}
