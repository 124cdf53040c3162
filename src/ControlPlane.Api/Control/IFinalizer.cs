using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Control;

/// <summary>
/// Adds clean-up on deletion to a plug-in's <see cref="IReconciler{T}"/>. The runtime puts a finalizer on each object
/// before its first reconcile, and calls <see cref="Finalize"/> instead of <c>Reconcile</c> once it is being deleted.
/// </summary>
public interface IFinalizer<T> where T : class, IResource<T>
{
    /// <summary>
    /// The entry in <c>metadata.finalizers</c>, or null for <c>controlplane.dev/PLUGIN.CONTROLLER</c>. Set it to keep
    /// the entry when you rename either.
    /// </summary>
    string? FinalizerName => null;

    /// <summary>
    /// Plans the clean-up of an object, which may never have been reconciled. The finalizer is removed once a plan has
    /// succeeded, all of its calls have results, and it does not ask for <see cref="Plan.RequeueAfter"/>.
    /// </summary>
    Plan Finalize(T resource, World world);
}
