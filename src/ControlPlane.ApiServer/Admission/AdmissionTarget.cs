namespace ControlPlane.ApiServer.Admission;

internal enum AdmissionOperation
{
    Create,
    Update,
    Delete,

    /// <summary>Exec, attach, port forwarding or a proxy request. Nothing is stored.</summary>
    Connect,
}

/// <summary>The resource and operation of a request, by which admission plug-ins are selected.</summary>
/// <param name="Subresource">Null for the object itself.</param>
internal readonly record struct AdmissionTarget(
    ResourceDescriptor Resource, string? Subresource, AdmissionOperation Operation)
{
    /// <summary>Whether this creates or updates an object itself, not a subresource.</summary>
    public bool WritesObject =>
        Subresource is null && Operation is AdmissionOperation.Create or AdmissionOperation.Update;

    /// <summary>Whether this creates an object, as opposed to a binding or an eviction.</summary>
    public bool CreatesObject => Subresource is null && Operation == AdmissionOperation.Create;
}
