using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Lifecycle;

/// <summary>
/// A part of the agent with a lifecycle. The members are listed in the order in which they are first called, and a
/// component implements those that it needs. Its constructor starts nothing.
/// </summary>
/// <remarks>
/// A component that is <see cref="IAsyncDisposable"/> or <see cref="IDisposable"/> is disposed when the agent stops,
/// even if it was never started. By then the tasks of the agent's supervisor have ended.
/// </remarks>
internal interface IAgentComponent
{
    /// <summary>
    /// Recovers state from disk, and starts the tasks that must also run while the API is unavailable. An exception
    /// stops the agent.
    /// </summary>
    void Start()
    {
    }

    /// <summary>
    /// Receives the Node when it is registered, and periodically afterward, changed or not. Called on the task that
    /// renews the Lease, so it must not block.
    /// </summary>
    void OnNodeChanged(Node node)
    {
    }

    /// <summary>
    /// Starts the tasks that only the node's owner may run. Called once, after the node is registered. The agent
    /// watches its pods only after every returned task has completed. An exception stops the agent.
    /// </summary>
    Task ServeAsync(CancellationToken stopping) => Task.CompletedTask;

    /// <summary>Called once, after the first list of pods. A pod that is not in it has been deleted.</summary>
    void OnPodsSynced(IReadOnlySet<string> uids)
    {
    }

    /// <summary>
    /// Undoes what the component has left on the host for running pods. Called only if the agent stops together with
    /// its pods, while all tasks still run. An agent that merely restarts leaves everything in place.
    /// </summary>
    Task TearDownAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
