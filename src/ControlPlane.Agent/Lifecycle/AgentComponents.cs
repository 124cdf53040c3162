using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Lifecycle;

/// <summary>
/// Drives the lifecycle of an agent's components. They start in the order in which they were added, and are torn down
/// and disposed in reverse, so add a component after those that it uses.
/// </summary>
/// <param name="tasks">The supervisor that the components share. This class disposes it.</param>
internal sealed class AgentComponents(TaskSupervisor tasks) : IAsyncDisposable
{
    private readonly List<IAgentComponent> _components = [];
    private bool _isStarted;

    public bool IsDisposed { get; private set; }

    private IEnumerable<IAgentComponent> Reversed => Enumerable.Reverse(_components);

    /// <summary>Registers a component and returns it. Only before <see cref="StartAsync"/>.</summary>
    public T Add<T>(T component) where T : IAgentComponent
    {
        Invariant.That(!_isStarted);
        _components.Add(component);
        return component;
    }

    /// <summary>Starts all components. If one throws, stops everything before it rethrows.</summary>
    public async Task StartAsync()
    {
        _isStarted = true;
        try
        {
            foreach (var component in _components) component.Start();
        }
        catch
        {
            await DisposeAsync();
            throw;
        }
    }

    public void OnNodeChanged(Node node)
    {
        foreach (var component in _components) component.OnNodeChanged(node);
    }

    /// <summary>Calls the components concurrently, so that one that waits for the API delays no other.</summary>
    public Task ServeAsync(CancellationToken stopping) =>
        Task.WhenAll(_components.Select(async component => await component.ServeAsync(stopping)));

    public void OnPodsSynced(IReadOnlySet<string> uids)
    {
        foreach (var component in _components) component.OnPodsSynced(uids);
    }

    /// <summary>Stops at a failure or cancellation: pods that still run need the remaining components.</summary>
    public async Task TearDownAsync(CancellationToken cancellationToken)
    {
        foreach (var component in Reversed) await component.TearDownAsync(cancellationToken);
    }

    /// <summary>Ends the shared tasks, then disposes the components. A failure is logged, and skips no other.</summary>
    public async ValueTask DisposeAsync()
    {
        if (IsDisposed) return;
        IsDisposed = true;
        await tasks.DisposeAsync();
        foreach (var component in Reversed)
        {
            try
            {
                await DisposeOneAsync(component);
            }
            catch (Exception error)
            {
                // Also a cancellation, which the stopped supervisor's ForEachAsync would take for its own.
                tasks.Report("agent-shutdown", error, component.GetType().Name);
            }
        }
    }

    private static async Task DisposeOneAsync(IAgentComponent component)
    {
        if (component is IAsyncDisposable asynchronous) await asynchronous.DisposeAsync();
        else if (component is IDisposable synchronous) synchronous.Dispose();
    }
}
