using ControlPlane.Harness;

namespace ControlPlane.Conformance.Clients;

/// <summary>
/// Manifest workflows with kubectl: automatic rollback of a broken version, and pruning of removed objects.
/// </summary>
public sealed class AppliedFilesTests(DevServer server) : IClassFixture<DevServer>
{
    private const string Web = """
        apiVersion: apps/v1
        kind: Deployment
        metadata:
          name: web
          annotations: {controlplane.dev/rollback-on-failure: "true"}
        spec:
          progressDeadlineSeconds: 15
          selector: {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}}
            spec:
              terminationGracePeriodSeconds: 1
              containers:
              - name: web
                image: any
                command: [/bin/sh, -c]
                args: [sleep 3600]
                readinessProbe: {exec: {command: [/bin/true]}, periodSeconds: 1, timeoutSeconds: 10}
        """;

    [SlowFact]
    public async Task A_broken_version_is_rolled_back_automatically()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "broken";
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> RunAsync(params string[] arguments) => await kubectl.OkAsync(["-n", space, .. arguments]);
        await kubectl.OkWithInputAsync(Web, "-n", space, "apply", "-f", "-");
        // Rollback targets only a version that has been available.
        await RunAsync("rollout", "status", "deployment/web");

        // Without a failing probe, the pod would count as available until its exit is reported.
        var broken = Web.Replace("sleep 3600", "exit 3").Replace("/bin/true", "/bin/false");
        await kubectl.OkWithInputAsync(broken, "-n", space, "apply", "-f", "-");
        await Eventually.BecomesAsync(
            () => RunAsync("describe", "deployment", "web"),
            shown => shown.Contains("Rolled back from revision 2 to 1"));
        Assert.Contains(
            "deployment/web", await RunAsync("get", "events", "--field-selector", "reason=DeploymentRollback"));
        await Eventually.BecomesAsync(
            () => RunAsync("get", "pods", "-o", "jsonpath={.items[*].spec.containers[0].args[0]}"),
            commands => commands == "sleep 3600");
        Assert.Equal("exit 3", await RunAsync(
            "get", "deployment", "web", "-o", "jsonpath={.spec.template.spec.containers[0].args[0]}"));

        await kubectl.OkWithInputAsync(Web.Replace("3600", "3601"), "-n", space, "apply", "--server-side", "-f", "-");
        await RunAsync("rollout", "status", "deployment/web");
        await kubectl.OkAsync("delete", "namespace", space);
    }

    [Fact]
    public async Task Apply_prunes_objects_removed_from_the_files()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "prune";
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> ApplyAsync(params string[] names) => await kubectl.OkWithInputAsync(
            string.Join("\n---\n", names.Select(name => $$"""
                apiVersion: v1
                kind: ConfigMap
                metadata:
                  name: {{name}}
                  labels: {team: a}
                """)),
            "-n", space, "apply", "--prune", "-l", "team=a", "--prune-allowlist=core/v1/ConfigMap", "-f", "-");
        Assert.Equal("configmap/one created\nconfigmap/two created\n", await ApplyAsync("one", "two"));
        Assert.Equal("configmap/one unchanged\nconfigmap/two pruned\n", await ApplyAsync("one"));
        await kubectl.OkAsync("delete", "namespace", space);
    }
}
