using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Health.Surveys;

/// <summary>Names the namespaces whose pods ask for another scheduler, which knows nothing of queues.</summary>
internal static class SchedulerCheck
{
    private const string Selector = "spec.schedulerName!=default-scheduler,spec.schedulerName!=,"
        + "status.phase!=Succeeded,status.phase!=Failed";

    public static Task<IEnumerable<Finding>> RunAsync(IResourceClient client, CancellationToken cancellationToken) =>
        ObjectReads.RunAsync<IEnumerable<Finding>>(stop => FindAsync(client, stop),
            error => [ObjectReads.NotChecked(error).ToFinding(DoctorCheck.Settings)], cancellationToken);

    private static async Task<IEnumerable<Finding>> FindAsync(IResourceClient client, CancellationToken stop)
    {
        var pods = await client.ListAsync(Pod.Resource, new ListQuery(FieldSelector: Selector), stop);
        return
            from pod in pods.Items
            group pod by (pod.Namespace, pod.As<Pod>().Spec.SchedulerName) into alike
            let others = alike.Count() > 1 ? $", like {alike.Count() - 1} more there" : ""
            select new Finding(DoctorCheck.Settings, IsError: false,
                $"pod {alike.Key.Namespace}/{alike.First().Name} uses the scheduler {alike.Key.SchedulerName}{others}, "
                    + "so it takes no turn in its queue and cannot reclaim a guarantee",
                "unless that is intended, remove spec.schedulerName from its template");
    }
}
