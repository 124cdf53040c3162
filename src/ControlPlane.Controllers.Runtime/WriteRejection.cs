using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.Runtime;

/// <summary>A write that the server rejected for a reason other than a conflict.</summary>
/// <param name="Verb"><c>Create</c>, <c>Update</c> or <c>Delete</c>.</param>
internal sealed record WriteRejection(ResourceKey Subject, string Verb, ApiStatus Status)
{
    private const int BytesPerRetrySecond = 100_000;

    public bool IsCreate => Verb == "Create";

    /// <summary>Whether the owner already has an event about it.</summary>
    public bool IsReported { get; init; }

    /// <summary>The size of the document of a create, or 0.</summary>
    public int SizeBytes { get; init; }

    /// <summary>Whether the cause is the server's load or an election, which users cannot correct.</summary>
    public bool IsTransient => Status.Code is 429 or 503 or 504;

    /// <summary>
    /// Returns the delay before the next attempt. A large document waits longer from the first retry on, because the
    /// server validates all of it before a quota rejects it, which takes up to half a second.
    /// </summary>
    public TimeSpan DelayAfter(TimeSpan backoff)
    {
        var delayMin = Saturating.Seconds(SizeBytes / BytesPerRetrySecond);
        return IsTransient || backoff > delayMin ? backoff : delayMin;
    }
}
