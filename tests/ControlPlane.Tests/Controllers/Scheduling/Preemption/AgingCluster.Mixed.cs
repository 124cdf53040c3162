using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Views;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

// What a mixed cluster adds: time limits, whole gangs, submitters and StatefulSets.
internal sealed partial class AgingCluster
{
    private readonly bool _isMixed;
    private readonly HashSet<string> _wholeGangs = [];

    /// <summary>Whether each rest is compared with <c>plan</c> and the other views.</summary>
    public bool ChecksPlan { get; init; }

    private static bool IsCompanion(Pod victim) =>
        victim.Status.Conditions.Find(GangStop.Condition)?.Reason == GangStop.MemberLost;

    private App Varied(App app)
    {
        var choice = _random.Next(5);
        if (choice == 0) return app;
        if (choice == 1) return app with { IsOwned = true, OwnerKind = "StatefulSet" };
        var deadline = Pick<int?>(null, 60, 200, 900) is { } seconds ? $",'activeDeadlineSeconds':{seconds}" : "";
        return app with { More = $"'restartPolicy':'Never'{deadline}", Submitter = Pick("ann", "bob", "eve") };
    }

    // The agents' part.
    private void EndOverduePods()
    {
        foreach (var pod in _cluster.Pods.Where(pod => pod is { IsBound: true, IsAlive: true }))
        {
            var age = _cluster.Time.GetUtcNow() - pod.Status.Conditions.Find("PodScheduled")!.LastTransitionTime;
            if (!(age?.TotalSeconds >= pod.Spec.ActiveDeadlineSeconds)) continue;
            _cluster.Remove(pod);
            _log.Add($"{pod.Metadata.Name} reaches its limit");
        }
    }

    /// <summary>Sometimes restarts a StatefulSet's pod, and lets the capacity of deleted ones expire.</summary>
    private async Task SettleStatefulSetsAsync()
    {
        var members = _cluster.Pods.Where(pod => pod is { IsBound: true, IsAlive: true })
            .Where(pod => _cluster.AppOf(pod) is { OwnerKind: "StatefulSet", IsGang: false }).ToList();
        if (members.Count > 0 && _random.Next(3) == 0)
        {
            var member = Pick<Pod>(members);
            _log.Add($"{member.Metadata.Name} restarts");
            _cluster.Remove(member);
            await SettleAsync();
            _cluster.Api.Create(Pod.Resource, _cluster.AppOf(member).PodDocument(member.Metadata.Name));
            await SettleAsync();
        }

        _cluster.Time.Advance(TimeSpan.FromSeconds(16));
        ReportIdleCapacity();
        await SettleAsync();
        _cluster.WriteQueueStatuses();
    }

    /// <summary>Checks that <c>plan</c> predicts what a new leader does with one more app.</summary>
    public async Task CheckPlanAsync()
    {
        AddApp("probe");
        var plan = _cluster.Plan();
        _cluster.Api.Reject = (_, _) => null;
        _cluster.ListsPendingPodsLast = true;
        _cluster.ChangeLeader();
        await _cluster.StepAsync();
        foreach (var planned in plan)
        {
            var pod = _cluster.Api.Find(planned.Pod.Key)?.As<Pod>();
            var node = pod?.IsBound == true ? pod.Spec.NodeName : pod?.Status.NominatedNodeName;
            Check(node == planned.NodeName, $"{planned.Pod.Name} is on '{node}', and planned on '{planned.NodeName}'");
        }
    }

    // A new leader knows neither of cycles nor of promoted borrowers, and chooses a reservation's nodes again.
    private void CheckPlanAtRest()
    {
        var state = _cluster.State;
        if (HasCycled || state.Reserving.Count > 0) return;
        if (state.Queues.All.SelectMany(queue => queue.Assigned).Any(pod => pod.IsPromotedBorrower)) return;
        var started = _cluster.Plan().FirstOrDefault(pod => pod.NodeName is not null);
        Check(started is null, $"{started?.Pod.Name} waits, but is planned on {started?.NodeName}");
    }

    // Each pending pod has a cause, and the line has only what waits.
    private void CheckViewsAtRest()
    {
        var pending = _cluster.Pods.Where(pod => !pod.IsBound).ToList();
        foreach (var pod in pending)
        {
            Check(WaitCauses.Of(pod) is not null, $"{pod.Metadata.Name} waits without a cause");
        }

        var entries = _cluster.Api.All(Queue.Resource).SelectMany(queue => queue.ToDocument().Texts("status", "line"));
        Check(!entries.Except(pending.Select(QueueLineEntry.Of)).Any(), "a line has work that does not wait");
    }

    // A queue still holds what is kept for the successors of its StatefulSets' pods.
    private IEnumerable<ModelPod> VacatedPods() => _cluster.State.Queues.All.SelectMany(queue => queue.Assigned)
        .Where(pod => pod is { IsVacated: true, IsVictim: false })
        .Select(pod => ModelOf(pod.Pod.As<Pod>(), pod.NodeName));

    private bool RestartsAsWhole(App app) => _wholeGangs.Contains(app.Name);

    private void CheckWholeGangs()
    {
        foreach (var name in _wholeGangs)
        {
            var count = _cluster.Running(name).Count;
            Check(count == 0 || count == _gangSizes[name], $"gang {name} runs {count} of {_gangSizes[name]} pods");
        }
    }
}
