namespace ControlPlane.Scheduling.State;

/// <summary>
/// A pod's progress toward a binding. In every phase except the first two, the pod holds resources on a node.
/// </summary>
internal enum SchedulingPhase
{
    /// <summary>
    /// The scheduler does not track the pod: it is new, deleted, finished, gated or assigned to another scheduler.
    /// </summary>
    Untracked,

    /// <summary>The pod is pending.</summary>
    Waiting,

    /// <summary>The pod holds a reservation on a node while lower-priority pods are being preempted.</summary>
    Nominated,

    /// <summary>A node has been chosen, and the binding is being written.</summary>
    Assumed,

    /// <summary>
    /// The write got no response, so the binding may or may not be stored. The same binding is retried.
    /// </summary>
    Unacknowledged,

    /// <summary>
    /// The server rejected the binding because the pod has changed. An earlier write whose response was lost may have
    /// bound it, so the pod is re-read.
    /// </summary>
    Conflicted,

    /// <summary>The stored pod has a node name.</summary>
    Bound,
}
