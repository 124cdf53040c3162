using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Writes;

/// <summary>The caller and options of a write.</summary>
/// <param name="DryRun">Validate and respond, but do not store.</param>
/// <param name="Warnings">Receives the messages for <c>Warning</c> headers.</param>
public sealed record WriteRequest(
    Caller Caller, FieldValidation Validation, bool DryRun, List<string> Warnings, string? FieldManager = null)
{
    /// <summary>The paths of duplicate keys in the body.</summary>
    public IReadOnlyList<string> DuplicateKeys { get; init; } = [];

    /// <summary>The resourceVersion that a new object's controlling owner must still have, or null for any.</summary>
    public long? OwnerVersion { get; init; }

    /// <summary>Whether an apply takes conflicting fields from other managers.</summary>
    public bool Force { get; init; }

    /// <summary>The User-Agent, which names the field manager by default. Null for an in-process client.</summary>
    public string? UserAgent { get; init; }

    /// <summary>Whether the client chose <see cref="Validation"/>, so that admission reviews show it.</summary>
    internal bool NamesValidation { get; init; }

    internal TrackingMode Tracking { get; init; }

    /// <summary>Whether the client wrote to <c>/scale</c>, which is carried out as an update of the object.</summary>
    internal bool IsScale { get; init; }

    /// <summary>Whether the server maintains an object that every cluster has. See ADR 91.</summary>
    internal bool IsBootstrap { get; init; }
}
