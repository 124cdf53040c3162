using ControlPlane.Agent;

namespace ControlPlane.Tests.Agent.Runtimes;

/// <summary>The base class of suites that expect the same behavior from the built-in runtime and containerd.</summary>
public abstract class RuntimeTests(AgentRuntime runtime) : IAsyncLifetime
{
    private RuntimeNode? _node;

    private protected RuntimeNode Node => _node!;

    private protected TestAgent Agent => Node.Agent;

    public async ValueTask InitializeAsync()
    {
        if (RuntimeNode.Missing(runtime) is { } missing) Assert.Skip(missing);
        _node = await RuntimeNode.StartAsync(runtime);
    }

    public async ValueTask DisposeAsync()
    {
        if (_node is not null) await _node.DisposeAsync();
        GC.SuppressFinalize(this);
    }
}
