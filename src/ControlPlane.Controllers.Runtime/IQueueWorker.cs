namespace ControlPlane.Controllers.Runtime;

/// <summary>A controller that is driven by a work queue.</summary>
internal interface IQueueWorker
{
    /// <summary>Whether no key is ready or being processed. Delayed keys do not count.</summary>
    bool IsIdle { get; }
}
