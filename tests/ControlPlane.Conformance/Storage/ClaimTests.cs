using ControlPlane.Harness;

namespace ControlPlane.Conformance.Storage;

/// <summary>The lifecycle of a claim and its local volume, through kubectl.</summary>
public sealed class ClaimTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task Every_member_of_a_stateful_set_keeps_its_claim()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "claims";
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> RunAsync(params string[] arguments) => await kubectl.OkAsync(["-n", space, .. arguments]);

        Assert.Matches(@"local \(default\)\s+controlplane.dev/local\s+Delete\s+WaitForFirstConsumer\s+true",
            await RunAsync("get", "storageclass"));
        await kubectl.OkWithInputAsync("""
            apiVersion: apps/v1
            kind: StatefulSet
            metadata:
              name: member
            spec:
              serviceName: member
              replicas: 2
              selector:
                matchLabels:
                  app: member
              template:
                metadata:
                  labels:
                    app: member
                spec:
                  terminationGracePeriodSeconds: 1
                  containers:
                  - name: one
                    image: one
                    command: ["/bin/sh", "-c", "sleep 3600"]
              volumeClaimTemplates:
              - metadata:
                  name: data
                spec:
                  accessModes: ["ReadWriteOnce"]
                  resources:
                    requests:
                      storage: 1Gi
            """, "-n", space, "apply", "-f", "-");
        await RunAsync("rollout", "status", "statefulset/member");
        var claims = await Eventually.BecomesAsync(
            () => RunAsync("get", "pvc"), shown => shown.Split(" Bound ").Length == 3);
        Assert.Matches(@"data-member-1\s+Bound\s+pvc-\S+\s+1Gi\s+RWO\s+local", claims);
        Assert.Matches($@"1Gi\s+RWO\s+Delete\s+Bound\s+{space}/data-member-0\s+local", await RunAsync("get", "pv"));

        // A claim in use is kept until its pod is deleted, and then its volume is deleted too.
        await RunAsync("delete", "pvc", "data-member-1", "--wait=false");
        var described = await Eventually.BecomesAsync(() => RunAsync("describe", "pvc", "data-member-1"),
            shown => shown.Contains("Successfully provisioned volume pvc-"));
        Assert.Matches(@"Status:\s+Terminating", described);
        Assert.Matches(@"Used By:\s+member-1\n", described);
        await RunAsync("scale", "statefulset/member", "--replicas=1");
        await Eventually.BecomesAsync(
            () => RunAsync("get", "pvc", "-o", "name"), left => !left.Contains("data-member-1"));
        await Eventually.BecomesAsync(() => RunAsync("get", "pv"), left => !left.Contains($"{space}/data-member-1"));
    }
}
