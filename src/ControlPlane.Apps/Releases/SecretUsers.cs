using System.Text;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Releases;

/// <summary>Finds the config Secrets of an app that other workloads use, such as a copy of its pod template.</summary>
internal static class SecretUsers
{
    // A release creates objects of these kinds, and knows which Secrets they need.
    private static readonly ResourceDescriptor[] AppKinds =
        [Deployment.Resource, ReplicaSet.Resource, Job.Resource, Pod.Resource];

    private static readonly ResourceDescriptor[] OtherKinds =
    [
        CronJob.Resource, StatefulSet.Resource, DaemonSet.Resource, ReplicationController.Resource, Workflow.Resource,
        WorkflowRun.Resource,
    ];

    /// <summary>Returns those of the Secrets that no other workload names. None, if that cannot be known.</summary>
    public static async Task<List<string>> WithoutUsedAsync(
        AppStore store, IEnumerable<string> secrets, CancellationToken stop)
    {
        var unused = secrets.ToList();
        foreach (var kind in AppKinds.Concat(OtherKinds).TakeWhile(_ => unused.Count > 0))
        {
            try
            {
                var all = await store.Client.ListAsync(kind, new(store.Namespace), stop);
                foreach (var item in all.Items.Where(item => !IsOwn(item, store)))
                {
                    unused.RemoveAll(name => item.Content.Span.IndexOf(Encoding.UTF8.GetBytes($"\"{name}\"")) >= 0);
                }
            }
            catch (ApiException denied) when (denied.Status.Code == 403)
            {
                // The next release by a user who may list them deletes the Secrets.
                return [];
            }
        }

        return unused;
    }

    // A copy can have the app's label too, but its name differs.
    private static bool IsOwn(ResourceObject item, AppStore store) => AppKinds.Contains(item.Resource)
        && item.Name.StartsWith($"{store.Name}-", StringComparison.Ordinal)
        && item.ToDocument().Text("metadata", "labels", AppVersion.AppLabel) == store.Name;
}
