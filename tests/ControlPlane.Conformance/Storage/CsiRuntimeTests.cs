using ControlPlane.Conformance.Machines;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Storage;

public sealed class CsiRuntimeTests
{
    private const string Space = "/api/v1/namespaces/default";

    [SlowFact]
    public async Task A_read_only_block_volume_is_never_writable_on_either_runtime()
    {
        TestDriver.RequireTools();
        Assert.SkipWhen(TestImage.FindBinary("containerd") is null, "containerd is not installed");
        await using var pool = new MachinePool();
        pool.Registry.Add("library/host", HostImage.Build());
        await pool.StartAsync("usual", "containerd");
        using var api = new JsonCluster(pool.KubeConfig);
        var directory = pool.Scratch.DirectoryPath;
        await using var sidecars = await TestDriver.StartControllerAsync(api, pool.KubeConfig, directory);
        await Task.WhenAll(StartReaderAsync("machine-1"), StartReaderAsync("machine-2"));

        await api.UntilAsync($"{Space}/pods/machine-1", pod => $"{pod}".Contains("provides a writable device"));
        var ended = await api.UntilAsync(
            $"{Space}/pods/machine-2", pod => pod.Text("status", "phase") is "Succeeded" or "Failed");
        Assert.Equal("Succeeded", ended.Text("status", "phase"));

        async Task StartReaderAsync(string node)
        {
            await TestDriver.StartNodeAsync(
                api, $"{Space}/pods", "host", node, pool.Scratch[$"{node}/kubelet"], directory);
            await api.CreateAsync("/api/v1/persistentvolumes", $$"""
                metadata: {name: {{node}} }
                spec:
                  accessModes: [ReadWriteOnce]
                  capacity: {storage: 1Gi}
                  volumeMode: Block
                  csi: {driver: disk.test, volumeHandle: disk-{{node}} }
                """);
            await api.CreateAsync($"{Space}/persistentvolumeclaims", $$"""
                metadata: {name: {{node}} }
                spec:
                  accessModes: [ReadWriteOnce]
                  resources: {requests: {storage: 1Gi} }
                  volumeMode: Block
                  storageClassName: ""
                  volumeName: {{node}}
                """);
            await api.CreateAsync($"{Space}/pods", $$"""
                metadata: {name: {{node}} }
                spec:
                  nodeName: {{node}}
                  restartPolicy: Never
                  containers:
                  - name: main
                    image: tools
                    command: [sh, -c, "head -c1 /dev/disk && ! (echo x > /dev/disk)"]
                    volumeDevices: [{name: v, devicePath: /dev/disk}]
                  volumes: [{name: v, persistentVolumeClaim: {claimName: {{node}}, readOnly: true} }]
                """);
        }
    }
}
