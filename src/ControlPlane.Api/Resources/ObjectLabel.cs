namespace ControlPlane.Api.Resources;

/// <summary>Formats object names for users.</summary>
internal static class ObjectLabel
{
    /// <summary>
    /// Returns the form that all commands print and accept, such as <c>job.batch/pi</c> or <c>pod/x</c>.
    /// </summary>
    public static string Of(ResourceDescriptor resource, string name) =>
        resource.Group.Length == 0 ? $"{resource.Singular}/{name}" : $"{resource.Singular}.{resource.Group}/{name}";

    /// <inheritdoc cref="Of(ResourceDescriptor, string)"/>
    public static string Of(ResourceObject item) => Of(item.Resource, item.Name);

    /// <summary>Returns the form used in messages, such as <c>job.batch "pi"</c>.</summary>
    public static string Quoted(ResourceDescriptor resource, string name) => resource.Group.Length == 0
        ? $"{resource.Singular} \"{name}\"" : $"{resource.Singular}.{resource.Group} \"{name}\"";
}
