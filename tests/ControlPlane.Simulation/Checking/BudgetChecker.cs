using ControlPlane.Raft.Consensus;
using ControlPlane.Simulation.Clusters;

namespace ControlPlane.Simulation.Checking;

/// <summary>
/// Checks that no member exceeds its budgets for messages, steps, memory and disk under any network fault.
/// </summary>
internal sealed class BudgetChecker(SimulatedCluster cluster)
{
    public const long UncommittedBytesMax = 64 << 10;

    // Normal activity is a few hundred steps per second and member. A busy loop is millions.
    private const long StepsPerSecondMax = 20_000;

    // Per member and tick (0.1 s), for appends, responses and heartbeats. Late duplicates can cause a burst of
    // responses.
    private const int MessagesPerTickMax = 1_500;

    // Covers the entries since the last snapshot, those retained before it, and those held up by a slow disk or
    // snapshot.
    private const ulong EntriesMax = 6_000;

    private const long DiskBytesMax = 8 << 20;

    public void AfterTick(SimulatedMember member, SimulatedProcess process)
    {
        var node = process.Core.Node;
        Guarantee.That(
            process.SentSinceTick <= MessagesPerTickMax, process,
            static p => $"budget: {p.SentSinceTick} messages in one tick");
        Guarantee.That(
            node.LastIndex.Value - node.CompactedTo.Value <= EntriesMax, node,
            static n => $"budget: {n.LastIndex.Value - n.CompactedTo.Value} entries in memory");
        RequireWindow(process, node);
        if (process.Ticks % 16 != 0) return;
        Guarantee.That(
            cluster.Schedule.StepCount <= StepsPerSecondMax * (1 + (cluster.Schedule.Now / 1_000_000)), cluster,
            static c => $"budget: {c.Schedule.StepCount} steps in {c.Schedule.Now / 1_000_000} s");
        Guarantee.That(
            member.Directory.SizeBytes <= DiskBytesMax, member,
            static m => $"budget: {m.Name} holds {m.Directory.SizeBytes} bytes on its disk");
    }

    /// <summary>
    /// Checks that a leader sends a follower no more than the in-flight window, however slow its disk. Allows one entry
    /// of overshoot and one probe.
    /// </summary>
    private void RequireWindow(SimulatedProcess process, RaftNode node)
    {
        var (leader, term, before) = process.CheckedLeader;
        if (node.Leader != leader || node.Term != term || node.Role == Role.Leader)
        {
            process.CheckedLeader = (node.Leader, node.Term, process.PendingBytes);
        }
        else if (process.PendingBytes < before) process.CheckedLeader = (leader, term, process.PendingBytes);
        else Guarantee.That(
            process.PendingBytes <= before + cluster.Plan.WindowBytesMax + cluster.Plan.AppendSizeBytesMax + (
                2 * process.LargestEntryBytes),
            process,
            static p =>
                $"budget: {p.PendingBytes} bytes that are not on the disk, {p.CheckedLeader.PendingBytes} of them " +
                "from before the present leader");
    }
}
