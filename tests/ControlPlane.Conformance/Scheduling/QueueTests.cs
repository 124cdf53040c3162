using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Scheduling;

/// <summary>Runs the walkthrough from the queues guide: three environments on one cluster.</summary>
public sealed partial class QueueTests
{
    [SlowFact]
    public async Task Development_borrows_what_the_others_leave_idle_and_gives_it_back()
    {
        using var scratch = new Scratch();
        await using var dev = BinaryProcess.Start(
            scratch.DirectoryPath, "dev", "--data", scratch["data"], "--listen", "127.0.0.1:0",
            "--dashboard-listen", "127.0.0.1:0", "--simulated-nodes", "2");
        await dev.WaitForLineAsync("Ready: ");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, scratch["data/kubeconfig"], scratch);
        var scenario = Path.Combine(AppContext.BaseDirectory, "scenarios", "environments");

        await kubectl.OkAsync("apply", "-f", Path.Combine(scenario, "development.yaml"));
        await UntilAsync("development 8 4, production 0 0, staging 0 0");
        await kubectl.OkAsync("apply", "-f", scenario);
        // Production gets its full demand, and staging gets two thirds of the rest.
        await UntilAsync("development 2 10, production 3 0, staging 3 1");
        await kubectl.OkAsync("scale", "deployment", "experiments", "-n", "development", "--replicas=0");
        await UntilAsync("development 0 0, production 3 0, staging 4 0");
        await kubectl.OkAsync("scale", "deployment", "experiments", "-n", "development", "--replicas=12");
        await UntilAsync("development 1 11, production 3 0, staging 4 0");

        await kubectl.OkAsync(
            "patch", "queue", "production", "--type=merge", "-p", """{"spec":{"limit":{"cpu":"24"}}}""");
        await kubectl.OkAsync("scale", "deployment", "shop", "-n", "production", "--replicas=4");
        await Eventually.BecomesAsync(
            () => kubectl.OkAsync("describe", "pods", "-n", "production"),
            pods => pods.Contains("queue \"production\" has reached its limit of cpu: 24. "
                + "It uses 24, and the pod requests 8."));

        await RunUsersGangAsync(kubectl);
        await ListUsageByUserAsync(kubectl, scratch["data/kubeconfig"]);

        // Waits for the running and pending pod counts of each queue.
        Task UntilAsync(string wanted) => Eventually.BecomesAsync(
            async () => string.Join(", ", Row().Matches(await kubectl.OkAsync("get", "queues"))
                .Where(row => row.Groups[1].Value != "default")
                .Select(row => $"{row.Groups[1]} {row.Groups[2]} {row.Groups[3]}")),
            rows => rows == wanted);
    }

    [SlowFact]
    public async Task A_framework_takes_back_its_share_from_services_each_time_that_it_has_work()
    {
        const string Framework = """
            apiVersion: v1
            kind: Namespace
            metadata: {name: render, labels: {controlplane.dev/queue: staging}}
            ---
            apiVersion: controlplane.dev/v1
            kind: Framework
            metadata: {name: render, namespace: render}
            spec: {tasks: 20, resources: {cpu: 8}}
            """;
        const string TaskPod = """
            {"metadata": {"generateName": "task-", "annotations": {"controlplane.dev/run-seconds": "forever"}},
             "spec": {"containers": [{"name": "c", "image": "none", "resources": {"requests": {"cpu": "8"}}}]}}
            """;
        using var scratch = new Scratch();
        await using var dev = BinaryProcess.Start(
            scratch.DirectoryPath, "dev", "--data", scratch["data"], "--listen", "127.0.0.1:0",
            "--dashboard-listen", "127.0.0.1:0", "--simulated-nodes", "2");
        await dev.WaitForLineAsync("Ready: ");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, scratch["data/kubeconfig"], scratch);
        await kubectl.OkAsync(
            "apply", "-f", Path.Combine(AppContext.BaseDirectory, "scenarios", "environments", "development.yaml"));
        await kubectl.OkAsync("patch", "queue", "staging", "--type=merge", "-p", """{"spec":{"weight":3}}""");
        for (var round = 0; round < 2; round++)
        {
            await Eventually.BecomesAsync(RowsAsync, rows => rows == "8 4, 0 0");
            await kubectl.OkWithInputAsync(Framework, "apply", "-f", "-");
            // Three quarters of 64 CPUs are six tasks.
            await Eventually.BecomesAsync(AcceptAsync, rows => rows == "2 10, 6 14");
            await kubectl.OkAsync("delete", "framework", "render", "-n", "render");
        }

        Assert.Contains(
            "Preempted by framework render/render", await kubectl.OkAsync("get", "events", "-n", "development"));

        async Task<string> RowsAsync() => string.Join(", ", Row()
            .Matches(await kubectl.OkAsync("get", "queues", "development", "staging"))
            .Select(row => $"{row.Groups[2]} {row.Groups[3]}"));

        async Task<string> AcceptAsync()
        {
            var offers = JsonNode.Parse(await kubectl.OkAsync("get", "offers", "-n", "render", "-o", "json"));
            await Task.WhenAll(offers.Items("items").Where(offer => offer.At("status", "phase") is null).Select(offer =>
            {
                var pods = Enumerable.Repeat(TaskPod, int.Parse(offer.Text("spec", "resources", "pods")));
                return kubectl.OkWithInputAsync(
                    $"{{\"pods\":[{string.Join(',', pods)}]}}", "create", "-f", "-", "--raw",
                    $"/apis/controlplane.dev/v1/namespaces/render/offers/{offer.Text("metadata", "name")}/response");
            }));
            return await RowsAsync();
        }
    }

    // A user's gang of two, through the real Job controller and agents.
    private static async Task RunUsersGangAsync(Kubectl kubectl)
    {
        const string Gang = """
            apiVersion: scheduling.k8s.io/v1beta1
            kind: PodGroup
            metadata: {name: train}
            spec: {schedulingPolicy: {gang: {minCount: 2}}, disruptionMode: {all: {}}}
            ---
            apiVersion: batch/v1
            kind: Job
            metadata: {name: train}
            spec:
              completionMode: Indexed
              completions: 2
              parallelism: 2
              backoffLimit: 1
              template:
                metadata: {annotations: {controlplane.dev/run-seconds: forever}}
                spec:
                  restartPolicy: Never
                  nodeSelector: {kubernetes.io/hostname: sim-00000}
                  tolerations: [{operator: Exists}]
                  schedulingGroup: {podGroupName: train}
                  containers: [{name: rank, image: none}]
            """;
        await kubectl.OkAsync(
            "patch", "queue", "default", "--type=merge", "-p", """{"spec":{"runTime":{"max":"1h"}}}""");
        await kubectl.OkAsync("create", "rolebinding", "ann", "--clusterrole=edit", "--user=ann");
        await kubectl.OkWithInputAsync(Gang, "apply", "-f", "-", "--as=ann");
        var first = await Eventually.BecomesAsync(RunningAsync, pods => pods.Length == 2);
        Assert.All(first, pod => Assert.EndsWith(",3600,ann", pod));

        await kubectl.OkAsync("delete", "pod", first[0].Split(',')[0], "--wait=false");

        await Eventually.BecomesAsync(RunningAsync, pods => pods.Except(first).Count() == 2);
        await kubectl.OkAsync("wait", "job/train", "--for=jsonpath={.status.failed}=1");
        await kubectl.OkAsync("wait", "queue/default", "--for=jsonpath={.status.pool.largestNode.cpu}");

        async Task<string[]> RunningAsync()
        {
            var pods = await kubectl.OkAsync("get", "pods", "--field-selector=status.phase=Running", "-o",
                "jsonpath={range .items[*]}{.metadata.name},{.metadata.uid},{.spec.activeDeadlineSeconds},"
                + @"{.metadata.annotations.controlplane\.dev/submitter} {end}");
            return pods.Split(' ', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        }
    }

    // From a stored day, since the scheduler writes only every five minutes.
    private static async Task ListUsageByUserAsync(Kubectl kubectl, string kubeconfig)
    {
        await kubectl.OkWithInputAsync("""
            apiVersion: controlplane.dev/v1
            kind: QueueUsage
            metadata: {name: lab}
            days: [{date: "2026-03-14", users: [{name: ann, gpuMilliSeconds: 7200000}]}]
            """, "create", "-f", "-");
        var usage = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, "/", null,
            ["usage", "lab", "--by", "user", "--period", "2026-03-14", "--kubeconfig", kubeconfig]);
        Assert.Matches("lab +ann +2026-03-14 +0.00 +0.00 +2.00", usage.Output);
    }

    // NAME PARENT TIER WEIGHT SHARE ENTITLED RUNNING WAITING AGE
    [GeneratedRegex(@"^([a-z]+)(?: +\S+){5} +(\d+) +(\d+) +\S+ *$", RegexOptions.Multiline)]
    private static partial Regex Row();
}
