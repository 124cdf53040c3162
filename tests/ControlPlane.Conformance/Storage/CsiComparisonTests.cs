using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Differential;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Storage;

/// <summary>Runs one CSI driver under the real kubelet and under our agent.</summary>
public sealed class CsiComparisonTests
{
    private const string Space = $"/api/v1/namespaces/{ServerPair.Namespace}";

    [SlowFact]
    public async Task A_driver_gets_the_same_calls_from_the_kubelet_and_from_the_agent()
    {
        TestDriver.RequireTools();
        await using var pair = new NodePair();
        var (real, ours) = await pair.RunAsync(node => new Scenario(node).RunAsync());

        TestContext.Current.TestOutputHelper?.WriteLine(string.Join('\n',
            [.. real, .. real.Except(ours).Select(one => $"- {one}"), .. ours.Except(real).Select(one => $"+ {one}")]));
        Assert.Equal(real, ours);
        Assert.Contains("third: first second", ours);
        Assert.Equal(2, ours.Count(call => call.StartsWith("NodeUnstageVolume 1=shared")));
    }

    private sealed class Scenario(PairedNode node)
    {
        private const string Mounted = $"volumeMounts: [{Mounts}, {{name: v, mountPath: /v}}]";
        private const string Mounts = $"{HostImage.Mount}, {{name: out, mountPath: /out}}";
        private const string Inspect = "stat -c %g:%a /v; touch /v/x || echo read-only";

        private readonly JsonCluster _api = node.Api;
        private readonly ConcurrentDictionary<string, string> _podsByUid = [];
        private readonly ConcurrentBag<string> _observed = [];

        public async Task<List<string>> RunAsync()
        {
            await using var sidecars = await TestDriver.StartControllerAsync(_api, node.KubeConfig, node.Out);
            _observed.Add(await TestDriver.StartNodeAsync(
                _api, $"{Space}/pods", NodePair.Image, "node", "/var/lib/kubelet", "/run/out"));
            foreach (var use in (string[])["stage", "publish", "expand", "inline"])
            {
                await _api.CreateAsync($"{(use == "inline" ? Space : "/api/v1/namespaces/default")}/secrets",
                    $"{{metadata: {{name: {use}}}, stringData: {{for: {use}}}}}");
            }

            await Task.WhenAll(
                ShareExpandAndReuseAsync(),
                UseOnceAsync("exclusive", await ClaimAsync("exclusive", "ReadWriteOncePod")),
                UseOnceAsync("many", await ClaimAsync("many", "ReadWriteMany")),
                UseOnceAsync("reader", await ClaimAsync("reader", "ReadOnlyMany", isReadOnly: true)),
                UseOnceAsync("inline", "csi: {driver: disk.test, fsType: ext4, volumeAttributes: {a: b}, "
                    + "nodePublishSecretRef: {name: inline}}"),
                UseOnceAsync("block", await ClaimAsync("block", "ReadWriteOnce", "Block"),
                    "echo raw > /dev/disk; head -c 3 /dev/disk; stat -c :%F /dev/disk",
                    $"volumeMounts: [{Mounts}], volumeDevices: [{{name: v, devicePath: /dev/disk}}]"));
            await _api.UntilAsync($"{TestDriver.StorageApi}/volumeattachments", list => list.Count("items") == 0);
            var metadata = (await _api.FindAsync("/api/v1/nodes/node")).At("metadata");
            _observed.Add(metadata.Text("labels", "disk.test/zone")
                + metadata.Text("annotations", "csi.volume.kubernetes.io/nodeid"));

            // Calls are ordered within each volume. How often a node polls is its own choice.
            var calls = (await CallsAsync()).Split('\n').Concat(sidecars.Output.Split('\n'))
                .Where(call => call.Split(' ')[0] is not ("" or "NodeGetCapabilities" or "NodeGetVolumeStats"));
            return [.. _observed.Order(), .. calls.OrderBy(call => call.Split(' ')[1])];
        }

        private async Task<string> CallsAsync()
        {
            var calls = await File.ReadAllTextAsync($"{node.Out}/node.calls");
            foreach (var (uid, pod) in _podsByUid)
            {
                var inline = Agent.Volumes.External.MountRequest.Sha256($"{uid}v");
                calls = calls.Replace(uid, $"UID-{pod}").Replace(inline, $"HASH-{pod}");
            }

            return Regex.Replace(calls, @"(?<=device 2=)\d+|(?<=""token"":"")[\w.-]+|[\d-]{10}T[\d:]{8}Z", "*");
        }

        private async Task ShareExpandAndReuseAsync()
        {
            const string Claim = $"{Space}/persistentvolumeclaims/shared";
            var source = await ClaimAsync("shared", "ReadWriteOnce");
            await StartAsync("first", source, $"echo first >> /v/log; {Inspect}");
            var calls = await Eventually.BecomesAsync(CallsAsync, all => all.Contains("NodeGetVolumeStats 1=shared"));
            _observed.Add(Regex.Match(calls, "NodeGetVolumeStats 1=shared.*").Value);
            await _api.PatchAsync(Claim, "spec: {resources: {requests: {storage: 2Gi}}}");
            var grown = await _api.UntilAsync(Claim, claim => claim.Text("status", "capacity", "storage") == "2Gi");
            _observed.Add(string.Join(' ', grown.Object("status")!.Select(field => field.Key).Order()));
            await StartAsync("second", source, "echo second >> /v/log");
            await DeleteAsync("first");
            await DeleteAsync("second");
            await _api.UntilAsync($"{TestDriver.StorageApi}/volumeattachments", list => !$"{list}".Contains("shared"));
            await UseOnceAsync("third", source, "cat /v/log");
        }

        /// <returns>The source of a pod's volume.</returns>
        private async Task<string> ClaimAsync(
            string name, string access, string mode = "Filesystem", bool isReadOnly = false)
        {
            var common = $"accessModes: [{access}], volumeMode: {mode}, storageClassName: disks";
            await _api.CreateAsync("/api/v1/persistentvolumes", $$"""
                metadata: {name: pv-{{name}} }
                spec: { {{common}}, capacity: {storage: 1Gi}, mountOptions: [noatime], csi: {
                  driver: disk.test, volumeHandle: {{name}}, fsType: ext4, volumeAttributes: {tier: fast},
                  nodeStageSecretRef: {namespace: default, name: stage},
                  nodePublishSecretRef: {namespace: default, name: publish},
                  nodeExpandSecretRef: {namespace: default, name: expand} } }
                """);
            await _api.CreateAsync($"{Space}/persistentvolumeclaims", $$"""
                metadata: {name: {{name}} }
                spec: { {{common}}, volumeName: pv-{{name}}, resources: {requests: {storage: 1Gi} } }
                """);
            await _api.UntilAsync(
                $"{Space}/persistentvolumeclaims/{name}", claim => claim.Text("status", "phase") == "Bound");
            return $"persistentVolumeClaim: {{claimName: {name}, readOnly: {(isReadOnly ? "true" : "false")}}}";
        }

        private async Task UseOnceAsync(string pod, string source, string script = Inspect, string use = Mounted)
        {
            await StartAsync(pod, source, script, use);
            await DeleteAsync(pod);
        }

        private async Task StartAsync(string pod, string source, string script, string use = Mounted)
        {
            var created = await _api.CreateAsync($"{Space}/pods", $$"""
                metadata: {name: {{pod}} }
                spec: { {{NodePair.PodFields}}, securityContext: {fsGroup: 7},
                  containers: [{name: c, image: "{{NodePair.Image}}", {{use}},
                    command: [/bin/sh, -c, "echo $({{script}}) > /out/{{pod}}.txt; exec /sleep 1000"]}],
                  volumes: [{{HostImage.Volume}}, {name: out, hostPath: {path: /run/out} }, {name: v, {{source}} }] }
                """);
            _podsByUid[created.Text("metadata", "uid")] = pod;
            var file = $"{node.Out}/{pod}.txt";
            await _api.UntilAsync($"{Space}/pods/{pod}", _ => new FileInfo(file) is { Exists: true, Length: > 0 });
            _observed.Add($"{pod}: {(await File.ReadAllTextAsync(file)).Trim()}");
        }

        private async Task DeleteAsync(string pod)
        {
            await _api.DeleteAsync($"{Space}/pods/{pod}");
            await _api.UntilAsync($"{Space}/pods/{pod}", found => found is null);
        }
    }
}
