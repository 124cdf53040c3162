using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Objects;

internal static class JobCells
{
    /// <summary>Corrects the status of <c>kubectl get jobs</c>, which is Running while all pods are queued.</summary>
    public static string Correct(string text, ResourceObject item, ClusterSnapshot cluster)
    {
        if (text != "Running" || item.Resource != Job.Resource || cluster.Find(item.Key) is not { } job) return text;
        return cluster.SubtreeOf(job) is { RunningCount: 0, QueuedCount: > 0 } ? "Queued" : text;
    }
}
