using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds;
using ControlPlane.Dashboard.Cluster;

namespace ControlPlane.Doctor;

/// <summary>Names the workloads whose replicas share one node, as the dashboard's overview does.</summary>
internal static class ReplicaCheck
{
    private static readonly string[] Kinds =
        ["Node", "Pod", "Deployment", "ReplicaSet", "StatefulSet", "PersistentVolumeClaim", "StorageClass"];

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    /// <summary>Returns a warning if the workloads cannot be listed, which must not hide the other checks.</summary>
    public static async Task<IEnumerable<Finding>> RunAsync(
        IResourceClient client, TimeProvider time, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(Timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            return Find(await ListAsync(client, either.Token), time.GetUtcNow());
        }
        catch (Exception failure) when (failure is ApiException or IOException)
        {
            return [NotChecked(failure.Message)];
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return [NotChecked($"no response within {Timeout.TotalSeconds} s")];
        }
    }

    private static Finding NotChecked(string reason) => new(DoctorCheck.Replicas, IsError: false,
        $"not checked: {reason}", "correct the other findings, and run it again as an administrator");

    private static async Task<List<ClusterItem>> ListAsync(IResourceClient client, CancellationToken cancellationToken)
    {
        var items = new List<ClusterItem>();
        foreach (var kind in WatchedKind.Among(KindTable.Served).Where(one => Kinds.Contains(one.Resource.Kind.Kind)))
        {
            var list = await client.ListAsync(kind.Resource, ListQuery.All, cancellationToken);
            items.AddRange(list.Items.Select(kind.Read));
        }

        return items;
    }

    private static IEnumerable<Finding> Find(List<ClusterItem> items, DateTimeOffset now) =>
        from problem in new ClusterSnapshot(items, now).Problems
        where problem.Rank == ProblemRank.AtRisk
        let about = problem.About
        select new Finding(DoctorCheck.Replicas, IsError: false,
            $"{about.Resource.Singular} {about.Namespace}/{about.Name}: {problem.Reason}", $"run: {problem.Command}");
}
