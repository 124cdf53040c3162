using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>Tries to start the owner of each <see cref="Hold"/>.</summary>
internal static class HoldStarter
{
    /// <summary>Returns the nominated pods that fit now, for binding: single pods, gangs, and then borrowers.</summary>
    public static List<ScheduledPod> StartPods(ClusterState state)
    {
        var started = new List<ScheduledPod>();
        var nominated = state.InFlight(SchedulingPhase.Nominated);
        nominated.RemoveAll(pod => pod.Gang?.SelfAndAncestors.Any(gang => gang.Held.Count > 0) == true);
        var borrowers = nominated.FindAll(pod => pod.Class.IsRevocable);
        foreach (var pod in nominated.FindAll(pod => !pod.Class.IsRevocable)) Start(new PodHold(state, [pod]));
        state.Promotion.Protect(started);
        foreach (var gang in state.Gangs.All)
        {
            if (gang.Held.Count == 0) continue;

            // A reservation can last for days, and nothing has been freed since its last check.
            if (gang.Held[0].IsReserving && gang.IsUnschedulable(state) && gang.IsFullyHeld) continue;
            Start(new PodHold(state, [.. gang.Held], gang));
        }

        // The regular pods may have taken what their nodes could lend.
        if (borrowers.Count > 0) state.Revocable.Refresh();
        foreach (var pod in borrowers) Start(new PodHold(state, [pod]));
        return started;

        void Start(PodHold hold)
        {
            if (hold.TryStart()) started.AddRange(hold.Started);
        }
    }

    /// <summary>Offers the capacity that has become free for frameworks.</summary>
    public static void OfferTasks(ClusterState state)
    {
        if (state.Nominations.All.Count == 0) return;
        var ready = new List<TaskNomination>();
        foreach (var task in state.Nominations.All.ToList())
        {
            if (new TaskHold(state, task).TryStart()) ready.Add(task);
        }

        foreach (var own in ready.GroupBy(task => task.Framework))
        {
            var round = new OfferRound(state, []);
            foreach (var task in own)
            {
                state.Nominations.Remove(task);
                round.PlaceOn(own.Key, task.Queue!, state.Nodes.RowOf(task.NodeName), task.Gpus);
            }

            round.Finish();
        }
    }
}
