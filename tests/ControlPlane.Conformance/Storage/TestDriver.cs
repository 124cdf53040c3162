using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Storage;

/// <summary>Installs the CSI driver <c>disk.test</c> and its StorageClass <c>disks</c>.</summary>
internal static class TestDriver
{
    public const string StorageApi = "/apis/storage.k8s.io/v1";

    private static readonly string Scripts = Path.Combine(AppContext.BaseDirectory, "Storage");

    public static void RequireTools() => Assert.SkipUnless(
        Directory.Exists("/usr/lib/python3/dist-packages/grpc") && File.Exists("/dev/loop-control"),
        "python3-grpcio or loop devices are missing");

    /// <returns>The sidecars, which print a line for each attach and detach.</returns>
    public static async Task<BinaryProcess> StartControllerAsync(JsonCluster api, string kubeconfig, string directory)
    {
        await api.CreateAsync($"{StorageApi}/csidrivers", """
            metadata: {name: disk.test}
            spec:
              podInfoOnMount: true
              volumeLifecycleModes: [Persistent, Ephemeral]
              tokenRequests: [{audience: disks, expirationSeconds: 600}]
            """);
        await api.CreateAsync($"{StorageApi}/storageclasses", """
            metadata: {name: disks}
            provisioner: disk.test
            volumeBindingMode: WaitForFirstConsumer
            allowVolumeExpansion: true
            """);
        var config = await File.ReadAllTextAsync(kubeconfig);
        await File.WriteAllBytesAsync($"{directory}/ca.pem", Pem("certificate-authority"));
        await File.WriteAllBytesAsync($"{directory}/client.pem", [.. Pem("client-certificate"), .. Pem("client-key")]);
        return BinaryProcess.Start(
            "/usr/bin/python3", directory, null, [$"{Scripts}/sidecars.py", Value("server").TrimEnd('/')]);

        string Value(string key) => Regex.Match(config, $"{key}\"?: \"?([^\\s\"]+)").Groups[1].Value;

        byte[] Pem(string key) => [.. Convert.FromBase64String(Value($"{key}-data")), (byte)'\n'];
    }

    /// <summary>Runs the node plug-in as a pod, with the mounts of a driver's chart, until it has registered.</summary>
    /// <param name="output">The node's directory for the record of calls.</param>
    /// <returns>Its entry in the CSINode.</returns>
    public static async Task<string> StartNodeAsync(
        JsonCluster api, string pods, string image, string node, string kubelet, string output)
    {
        await api.CreateAsync(pods, $$"""
            metadata: {name: driver-{{node}} }
            spec:
              nodeName: {{node}}
              hostNetwork: true
              automountServiceAccountToken: false
              tolerations: [{operator: Exists}]
              containers:
              - name: driver
                image: {{image}}
                command: [/usr/bin/python3, /scripts/driver.py, {{node}}, {{kubelet}}]
                terminationMessagePath: /message
                terminationMessagePolicy: FallbackToLogsOnError
                securityContext: {privileged: true}
                volumeMounts:
                - {{HostImage.Mount}}
                - {name: scripts, mountPath: /scripts, readOnly: true}
                - {name: out, mountPath: /out}
                - {name: registry, mountPath: {{kubelet}}/plugins_registry}
                - {name: plugins, mountPath: {{kubelet}}/plugins, mountPropagation: Bidirectional}
                - {name: pods, mountPath: {{kubelet}}/pods, mountPropagation: Bidirectional}
              volumes:
              - {{HostImage.Volume}}
              - {name: scripts, hostPath: {path: {{Scripts}} } }
              - {name: out, hostPath: {path: {{output}} } }
              - {name: registry, hostPath: {path: {{kubelet}}/plugins_registry, type: Directory} }
              - {name: plugins, hostPath: {path: {{kubelet}}/plugins, type: Directory} }
              - {name: pods, hostPath: {path: {{kubelet}}/pods, type: Directory} }
            """);
        await api.UntilAsync($"{pods}/driver-{node}", pod => pod.Text("status", "phase") == "Running");
        var entry = (await api.UntilAsync($"{StorageApi}/csinodes/{node}", one => one.Count("spec", "drivers") > 0))
            .Items("spec", "drivers").Single();
        return string.Join(' ', entry.OrderBy(field => field.Key).Select(field => field.Value?.ToJsonString()));
    }
}
