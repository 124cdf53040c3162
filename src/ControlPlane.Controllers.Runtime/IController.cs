namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// A controller that runs while this server is the leader. Created once per leadership term, and must request its
/// informers in its constructor.
/// </summary>
public interface IController
{
    /// <summary>The name used in logs and as the event source.</summary>
    string Name { get; }

    /// <summary>Runs until canceled. Completes only after all of its own tasks have finished.</summary>
    Task RunAsync(CancellationToken cancellationToken);
}
