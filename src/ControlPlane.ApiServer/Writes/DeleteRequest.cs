using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Writes;

/// <summary>The caller and options of a delete (<c>DeleteOptions</c>).</summary>
/// <param name="Propagation">Null for the kind's default.</param>
/// <param name="GracePeriodSeconds">Null for the object's default.</param>
/// <param name="Uid">An optional precondition.</param>
/// <param name="ResourceVersion">An optional precondition.</param>
public sealed record DeleteRequest(
    Caller Caller,
    DeletePropagation? Propagation,
    long? GracePeriodSeconds,
    string? Uid,
    string? ResourceVersion,
    bool DryRun,
    List<string> Warnings);
