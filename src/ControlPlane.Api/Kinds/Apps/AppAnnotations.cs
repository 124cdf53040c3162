namespace ControlPlane.Api.Kinds.Apps;

/// <summary>The annotations of an App, and of the objects that its controller writes.</summary>
internal static class AppAnnotations
{
    /// <summary>On an App: the user who last changed its spec. Only admission writes it.</summary>
    public const string ChangedBy = "controlplane.dev/changed-by";

    /// <summary>On an App whose status a migration has yet to write. The controller skips it.</summary>
    public const string Adopting = "controlplane.dev/adopting";

    /// <summary>
    /// The ID of the operation that has last written a Deployment or a migration's Job, or that has created a Service
    /// or an Ingress and has not committed yet.
    /// </summary>
    public const string Operation = "controlplane.dev/app-operation";
}
