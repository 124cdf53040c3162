using ControlPlane.Api.Errors;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// A write executed by <see cref="WriteLoop"/>. Subclasses build the transaction and expose the result.
/// </summary>
/// <param name="warnings">Warnings for the client. Those of a discarded attempt are removed.</param>
internal abstract class Write(List<string> warnings)
{
    private readonly int _warningCount = warnings.Count;

    /// <summary>The error, or null if the write succeeded or was a no-op.</summary>
    public ApiException? Rejection { get; set; }

    /// <summary>The revision that the write created, or 0 if nothing was stored.</summary>
    public long Revision { get; set; }

    /// <summary>
    /// The lock to hold while committing, or null. Writes that update the same quotas share a key, since they would
    /// conflict.
    /// </summary>
    public string? LockKey { get; protected set; }

    /// <summary>Whether the write renews a Lease, and is therefore batched with others.</summary>
    public virtual bool IsRenewal => false;

    /// <summary>Prepares one attempt against a view. On rejection, sets <see cref="Rejection"/>.</summary>
    /// <returns>The transaction, conditional on the state that it read, or null if there is nothing to store.</returns>
    public Transaction? Prepare(StoreView view)
    {
        warnings.RemoveRange(_warningCount, warnings.Count - _warningCount);
        (Rejection, LockKey) = (null, null);
        try
        {
            return BuildTransaction(view);
        }
        catch (ApiException rejection)
        {
            Rejection = rejection;
            return null;
        }
    }

    /// <summary>Returns the error for a write that conflicted in every attempt.</summary>
    public abstract ApiException ConflictError();

    /// <summary>
    /// Builds the transaction. Called once per attempt, with a newer view each time; must modify only its own copies.
    /// </summary>
    /// <returns>Null for a no-op or a dry run.</returns>
    /// <exception cref="ApiException">The write is rejected.</exception>
    protected abstract Transaction? BuildTransaction(StoreView view);
}
