namespace ControlPlane.Controllers.Runtime;

/// <summary>A controller that takes its work from a queue.</summary>
internal interface IQueueWorker
{
    /// <summary>No key is ready or being processed. Delayed keys do not count.</summary>
    bool IsIdle { get; }
}
