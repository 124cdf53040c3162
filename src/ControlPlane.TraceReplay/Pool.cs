namespace ControlPlane.TraceReplay;

/// <summary>A node pool for a set of teams, and its usage over time.</summary>
/// <param name="Capacity">The number of GPUs, or of cores if there are no GPUs.</param>
/// <param name="Steps">The time of each change, and each team's usage after it, in team order.</param>
internal sealed record Pool(
    IReadOnlyList<string> Teams, int NodeCount, double Capacity, IReadOnlyList<(long Time, double[] Used)> Steps)
{
    /// <summary>The mean utilization from the first pod to the last.</summary>
    public double MeanUse
    {
        get
        {
            var area = 0.0;
            for (var step = 1; step < Steps.Count; step++)
            {
                area += Steps[step - 1].Used.Sum() * ((double)Steps[step].Time - Steps[step - 1].Time);
            }

            var length = (double)Steps[^1].Time - Steps[0].Time;
            return length == 0 || Capacity == 0 ? 0 : area / length / Capacity;
        }
    }

    /// <summary>Finds the fewest nodes on which every pod starts on arrival.</summary>
    /// <param name="nodes">The candidate nodes. The largest are used first.</param>
    /// <param name="runs">The pods of these teams.</param>
    /// <exception cref="TraceException">Even all nodes together are not enough.</exception>
    public static Pool Smallest(
        IReadOnlyList<TraceNode> nodes, IReadOnlyList<string> teams, IReadOnlyList<TraceRun> runs)
    {
        nodes = [.. nodes.OrderByDescending(node => node.GpuCount)
            .ThenByDescending(node => node.CpuMilli).ThenByDescending(node => node.MemoryMib)];
        var tooFew = 0;
        var enough = nodes.Count;
        var best = Simulate(nodes, teams, runs) ?? throw new TraceException(
            $"the {nodes.Count} nodes lack the capacity for the pods of {string.Join(", ", teams)}; "
                + "add more nodes");
        while (enough - tooFew > 1)
        {
            var count = tooFew + ((enough - tooFew) / 2);
            if (Simulate([.. nodes.Take(count)], teams, runs) is { } pool)
            {
                best = pool;
                enough = count;
            }
            else tooFew = count;
        }

        return best;
    }

    /// <returns>Null if a pod did not fit on arrival.</returns>
    private static Pool? Simulate(
        IReadOnlyList<TraceNode> nodes, IReadOnlyList<string> teams, IReadOnlyList<TraceRun> runs)
    {
        var cluster = new TraceCluster(nodes, PackingPolicy.Prices);
        var hasGpus = nodes.Any(node => node.GpuCount > 0);
        var teamOf = teams.Select((team, index) => (team, index)).ToDictionary(team => team.team, team => team.index);
        var ending = new PriorityQueue<(TraceRun Run, TracePlacement Place), long>();
        var used = new double[teams.Count];
        var steps = new List<(long, double[])>();
        foreach (var run in runs.OrderBy(run => run.Start))
        {
            while (ending.TryPeek(out _, out var end) && end <= run.Start) FinishNext();
            cluster.Arrive(run.Pod);
            if (cluster.Place(run.Pod) is not { } place) return null;
            ending.Enqueue((run, place), run.End);
            Count(run, run.Start, 1);
        }

        while (ending.Count > 0) FinishNext();
        var capacity = nodes.Sum(node => hasGpus ? node.GpuCount : node.CpuMilli / 1000.0);
        return new(teams, nodes.Count, capacity, steps);

        void FinishNext()
        {
            var (run, place) = ending.Dequeue();
            cluster.Release(place);
            Count(run, run.End, -1);
        }

        void Count(TraceRun run, long time, int sign)
        {
            used[teamOf[run.Pod.Team]] += sign * (hasGpus ? run.Pod.GpuMilli : run.Pod.CpuMilli) / 1000.0;
            steps.Add((time, [.. used]));
        }
    }
}
