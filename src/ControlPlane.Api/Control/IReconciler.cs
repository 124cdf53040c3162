using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Control;

/// <summary>
/// A level-triggered controller, written as a pure function from cluster state to a <see cref="Plan"/>. The runtime
/// executes the plan with <c>resourceVersion</c> preconditions, retries with backoff, and reconciles again after every
/// change. To clean up on deletion, a plug-in also implements <see cref="IFinalizer{T}"/>.
/// </summary>
public interface IReconciler<T> where T : class, IResource<T>
{
    /// <summary>The controller's name in events and logs, such as <c>job-controller</c>.</summary>
    static virtual string Name => $"{T.Resource.Singular}-controller";

    /// <summary>The kinds that the reconciler reads and the changes that trigger it.</summary>
    static abstract Interest Interest { get; }

    /// <summary>
    /// Computes the plan for one object. Must not keep state, block, or read anything but its arguments.
    /// </summary>
    Plan Reconcile(T resource, World world);
}
