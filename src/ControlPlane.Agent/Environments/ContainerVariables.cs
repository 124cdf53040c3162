namespace ControlPlane.Agent.Environments;

/// <summary>The environment of a container: what its pod declares, over the image's variables and the
/// defaults.</summary>
/// <param name="declared">See <see cref="Declared"/>.</param>
internal sealed class ContainerVariables(IReadOnlyDictionary<string, string> declared)
    : Dictionary<string, string>(declared, StringComparer.Ordinal)
{
    /// <summary>The variables of services, <c>envFrom</c> and <c>env</c>. As in Kubernetes, <c>$(NAME)</c> sees only
    /// these.</summary>
    public IReadOnlyDictionary<string, string> Declared => declared;
}
