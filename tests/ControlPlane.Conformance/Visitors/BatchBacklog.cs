using ControlPlane.Api.Quantities;

namespace ControlPlane.Conformance.Visitors;

/// <summary>Gives the app a guarantee, and keeps the cluster full of another team's pods, which come and go.</summary>
internal sealed class BatchBacklog(VisitedCluster cluster) : IAsyncDisposable
{
    public static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(3);

    private const string Job = "/apis/batch/v1/namespaces/batch/jobs/backlog";
    private const string Queues = "/apis/controlplane.dev/v1/queues";

    private const int PodsPerNode = 9;
    private const int Parallelism = (3 * PodsPerNode) + 3;

    public static async Task<BatchBacklog> StartAsync(VisitedCluster cluster)
    {
        var api = cluster.Api;
        await api.CreateAsync(
            Queues, "{metadata: {name: production}, spec: {tier: production, guarantee: {cpu: 600m}}}");
        await api.CreateAsync(Queues, "{metadata: {name: batch}, spec: {}}");
        await api.PatchAsync("/api/v1/namespaces/default", "metadata: {labels: {controlplane.dev/queue: production}}");
        await api.CreateAsync("/api/v1/namespaces", "metadata: {name: batch, labels: {controlplane.dev/queue: batch}}");
        await cluster.RunAsync("image", "push", "base.tar", "--name", "tools:1", "-n", "batch");

        // Beside a replica, they leave only a few millicores of a node.
        var node = await api.FindAsync("/api/v1/nodes/host-1");
        var allocatableMilli = Quantity.Parse(node.Text("status", "allocatable", "cpu")).MilliValue;
        var requestMilli = (allocatableMilli - VisitedCluster.ReplicaCpuMilli) / PodsPerNode;

        // As PID 1, sleep ignores SIGTERM, so a victim takes its whole grace period. The pods of a host that loses
        // power count as failures, as in Kubernetes, and are more than the default limit.
        await api.CreateAsync("/apis/batch/v1/namespaces/batch/jobs", $$"""
            metadata: {name: backlog}
            spec:
              parallelism: {{Parallelism}}
              completions: 10000
              backoffLimit: {{PodsPerNode + 1}}
              completionMode: Indexed
              template:
                spec:
                  restartPolicy: Never
                  terminationGracePeriodSeconds: {{GracePeriod.TotalSeconds}}
                  containers:
                  - name: main
                    image: controlplane.internal/batch/tools:1
                    command: [sh, -c, "exec sleep $((JOB_COMPLETION_INDEX < 20 ? JOB_COMPLETION_INDEX : 1000))"]
                    resources: {requests: {cpu: {{requestMilli}}m} }
            """);
        return new(cluster);
    }

    /// <summary>Waits until the short pods have ended. The others keep running, and so make no room.</summary>
    public async Task UntilFullAsync()
    {
        await cluster.Api.UntilAsync(Job, job => job.Number("status", "succeeded") == 20);
        await cluster.Api.UntilAsync("/api/v1/namespaces/batch/pods", pods => pods.Items("items").Any(pod =>
            pod.Items("status", "conditions").Any(one => one.Text("message").Contains("Insufficient cpu"))));
    }

    public async ValueTask DisposeAsync()
    {
        Assert.Null((await cluster.Api.FindAsync(Job)).Items("status", "conditions").FirstOrDefault()?.ToJsonString());
        await cluster.Api.DeleteAsync("/api/v1/namespaces/batch");
        await cluster.Api.UntilAsync("/api/v1/namespaces/batch", found => found is null);
    }
}
