using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// A link of the admission chain. The stages are declared in the order in which they run, and each can reject the
/// request with an <see cref="ApiException"/>. Instances are shared by all requests.
/// </summary>
/// <remarks>
/// Synchronous stages run on every attempt, possibly under a lock, so they must be fast and have no side effects.
/// Asynchronous stages run outside any lock, against a linearizable view, once per revision of the stored object.
/// </remarks>
internal abstract class AdmissionPlugin
{
    /// <summary>Returns whether the plug-in can ever apply to a target. The result is cached.</summary>
    public abstract bool Handles(in AdmissionTarget target);

    /// <summary>
    /// Returns whether a write that this plug-in handles must take the general path. Fast paths bind pods and patch
    /// the status without showing the whole object to any plug-in.
    /// </summary>
    public virtual bool BlocksFastPath(StoreView view, in AdmissionTarget target) => true;

    /// <summary>
    /// Returns whether the asynchronous stages may have work. Called after <see cref="Mutate"/> and again after
    /// <see cref="Validate"/>.
    /// </summary>
    public virtual bool NeedsAsync(AdmissionRequest request) => false;

    /// <summary>Modifies the defaulted object. Must be idempotent: it is repeated after external mutations.</summary>
    public virtual void Mutate(AdmissionRequest request)
    {
    }

    /// <summary>Lets an external service modify the object.</summary>
    public virtual ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken) => default;

    /// <summary>Assigns unique values, such as addresses, to the final object before it is validated.</summary>
    public virtual void Allocate(AdmissionRequest request)
    {
    }

    /// <summary>Checks the final object, which has passed the validation of its kind.</summary>
    public virtual void Validate(AdmissionRequest request)
    {
    }

    /// <summary>Lets an external service check the final object.</summary>
    public virtual ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken) => default;

    /// <summary>Adds preconditions and changes to other objects, such as quota usage, to the transaction.</summary>
    public virtual void Commit(AdmissionRequest request)
    {
    }
}
