namespace ControlPlane.Mesos.Sessions;

/// <summary>The authenticated user of a call.</summary>
/// <param name="Name">Such as <c>system:serviceaccount:batch:scheduler</c>.</param>
/// <param name="Client">A client whose requests are authorized and admitted as this user.</param>
/// <param name="May">Returns whether the user may apply a verb to a resource in a namespace.</param>
public sealed record MesosPrincipal(
    string Name, IResourceClient Client, Func<string, ResourceDescriptor, string, bool> May);
