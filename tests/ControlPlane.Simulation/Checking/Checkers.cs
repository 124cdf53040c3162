using ControlPlane.Simulation.Clusters;

namespace ControlPlane.Simulation.Checking;

/// <summary>
/// The invariant checkers, which run after every step with global knowledge of all members' histories. Each is
/// incremental, so that checking is linear in the length of the run.
/// </summary>
internal sealed class Checkers
{
    public Checkers(SimulatedCluster cluster)
    {
        Logs = new LogChecker(cluster);
        Elections = new ElectionChecker(cluster, Logs);
        States = new StateChecker();
        Budgets = new BudgetChecker(cluster);
    }

    public LogChecker Logs { get; }

    public ElectionChecker Elections { get; }

    public StateChecker States { get; }

    public BudgetChecker Budgets { get; }

    public void AfterIteration(SimulatedMember member, SimulatedProcess process, bool isTick)
    {
        // Order matters: the log checker needs to know whether the member was the leader before this iteration.
        Logs.AfterIteration(member, process);
        Elections.AfterIteration(member, process);
        if (!isTick) return;
        ElectionChecker.AfterTick(member, process);
        Budgets.AfterTick(member, process);
    }

    public string Describe() =>
        $"{Logs.CommittedCount} entries committed, {Elections.LeaderCount} terms had a leader, revision " +
        $"{States.Newest}";
}
