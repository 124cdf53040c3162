namespace ControlPlane.Dashboard.Cluster;

/// <summary>Drains nodes.</summary>
public interface INodeDrain
{
    /// <summary>Describes what a drain would do, without doing it.</summary>
    Task<string> PlanAsync(string node, CancellationToken cancellationToken);

    /// <summary>
    /// Cordons the node and evicts the pods that can be evicted now. Call repeatedly until the drain is done.
    /// </summary>
    Task<DrainStep> StepAsync(string node, CancellationToken cancellationToken);
}

/// <param name="Text">A human-readable summary of the progress.</param>
public sealed record DrainStep(string Text, bool IsDone);
