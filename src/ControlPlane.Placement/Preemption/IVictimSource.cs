using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;

namespace ControlPlane.Placement.Preemption;

/// <summary>The pods, offers and disruption budgets that a victim search reads.</summary>
public interface IVictimSource
{
    /// <summary>Adds the holders of a node's capacity to a list. Those that cannot be victims may be omitted.</summary>
    void AddHoldersOn(int row, List<VictimCandidate> holders);

    /// <summary>Returns the holders in a queue and its descendants, on any node.</summary>
    IEnumerable<VictimCandidate> HoldersIn(QueueNode queue);

    /// <summary>Returns the requests of a queue's pods that are terminating on lost nodes, and so stay.</summary>
    IEnumerable<ImmutableArray<ResourceAmount>> StrandedIn(QueueNode queue);

    /// <summary>Returns whether disruption budgets allow one more victim besides those already chosen.</summary>
    bool BudgetsAllow(IReadOnlyList<VictimCandidate> chosen, VictimCandidate candidate);
}
