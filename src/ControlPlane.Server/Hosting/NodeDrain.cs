using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Clients;
using ControlPlane.Controllers.Planning;
using ControlPlane.Dashboard.Cluster;

namespace ControlPlane.Server.Hosting;

/// <summary>Drains a node for the dashboard, like <c>kubectl drain</c>.</summary>
internal sealed class NodeDrain(InProcessClient client) : INodeDrain
{
    // Further names are only counted.
    private const int NamesMax = 20;

    public async Task<string> PlanAsync(string node, CancellationToken cancellationToken)
    {
        var text = new StringBuilder();
        var plan = await DrainPlanner.PlanAsync(client, node, DateTimeOffset.UtcNow, cancellationToken);
        var pods = await PodsOnAsync(node, cancellationToken);
        var failing = await FindFailingAsync(pods, cancellationToken);
        if (failing.Count > 0)
        {
            text.Append($"{Count(failing.Count)} would fail a Job that must not run twice; wait for the end:\n");
            AddLines(text, failing.Select(pod => $"  {pod.Metadata.Name} of {pod.Metadata.ControllerRef!.Name}"));
            var lost = failing.Select(pod => pod.ToKey()).ToHashSet();
            plan = [.. plan.Where(pod => !lost.Contains(pod.Pod.Key))];
        }

        var placed = plan.Where(pod => pod.NodeName is not null).ToList();
        text.Append(placed.Count switch
        {
            0 when plan.Count + failing.Count == 0 => "No pods would be evicted.\n",
            0 => "",
            _ => $"{Count(placed.Count)} would move:\n",
        });
        AddLines(text, placed.Select(pod => $"  {pod.Pod.Name} to {pod.NodeName}" + (pod.Victims.IsEmpty ? ""
            : $", preempting {string.Join(", ", pod.Victims.Select(victim => victim.Name))}")));
        foreach (var group in plan.Where(pod => pod.NodeName is null).GroupBy(pod => pod.Reason))
        {
            text.Append($"{Count(group.Count())} would be pending: {group.Key}\n");
            AddLines(text, group.Select(pod => $"  {pod.Pod.Name}"));
        }

        var unmanaged = pods.Where(IsUnmanaged).ToList();
        if (unmanaged.Count > 0)
        {
            text.Append($"{Count(unmanaged.Count)} would stay: no controller would recreate them.\n");
        }

        AddLines(text, unmanaged.Select(pod => $"  {pod.Metadata.Name}"));
        return text.ToString();
    }

    public async Task<DrainStep> StepAsync(string node, CancellationToken cancellationToken)
    {
        var cordon = new JsonObject { ["spec"] = new JsonObject { ["unschedulable"] = true } };
        await client.MergePatchAsync(new(Node.Resource, null, node), cordon, cancellationToken);
        var pods = await PodsOnAsync(node, cancellationToken);
        var reasons = new List<string>();
        foreach (var pod in pods.Where(DrainPlanner.IsMoved))
        {
            try
            {
                await client.EvictAsync(pod.ToKey(), pod.Metadata.Uid, cancellationToken);
            }
            catch (ApiException rejection) when (rejection.Status.Code is 429)
            {
                reasons.Add($"  {pod.Metadata.Name}: {rejection.Message}");
            }
            catch (ApiException gone) when (gone.IsNotFound || gone.IsConflict)
            {
                // The pod has been deleted in the meantime.
            }
        }

        // An evicted pod counts until it has terminated.
        var left = pods.Count(pod => DrainPlanner.IsMoved(pod) || pod.Metadata.IsBeingDeleted);
        var unmanaged = pods.Count(IsUnmanaged);
        if (left == 0)
        {
            return new(unmanaged == 0 ? $"{node} is drained."
                : $"{node} is drained; {Count(unmanaged)} without a controller stayed.", IsDone: true);
        }

        var text = new StringBuilder($"{Count(left)} remaining on {node}.\n");
        AddLines(text, reasons);
        return new(text.ToString(), IsDone: false);
    }

    private async Task<List<Pod>> FindFailingAsync(List<Pod> pods, CancellationToken cancellationToken)
    {
        var failing = new List<Pod>();
        var ofJobs = pods.Where(pod => pod is { IsAlive: true, Metadata.ControllerRef.Kind: "Job" })
            .Where(pod => !FinishBeforeDrain.IsSet(pod));
        foreach (var owned in ofJobs.GroupBy(pod => (pod.Metadata.Namespace, pod.Metadata.ControllerRef!.Name)))
        {
            try
            {
                var job = await client.FindAsync<Job>(owned.Key.Namespace, owned.Key.Name, cancellationToken);
                if (job is not null && JobEviction.Fails(job.Spec)) failing.AddRange(owned);
            }
            catch (ApiException denial) when (denial.Status.Code == 403)
            {
                // A drain needs no right to read Jobs.
                continue;
            }
        }

        return failing;
    }

    private static bool IsUnmanaged(Pod pod) => pod.IsAlive && pod.Metadata.ControllerRef is null;

    private static string Count(int pods) => pods == 1 ? "1 pod" : $"{pods} pods";

    private static void AddLines(StringBuilder text, IEnumerable<string> lines)
    {
        var all = lines.ToList();
        foreach (var line in all.Take(NamesMax)) text.Append(line).Append('\n');
        if (all.Count > NamesMax) text.Append($"  and {all.Count - NamesMax} more\n");
    }

    private async Task<List<Pod>> PodsOnAsync(string node, CancellationToken cancellationToken) =>
    [
        .. (await client.ListAsync(Pod.Resource, new(FieldSelector: $"spec.nodeName={node}"), cancellationToken)).Items
            .Select(item => item.As<Pod>()).Where(pod => !pod.IsFinished),
    ];
}
