using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>Keeps a container of any runtime from starting without a protection or input that it asks for.</summary>
internal static class StartRequirements
{
    /// <exception cref="ConfigurationMissingException">
    /// It has one of the <see cref="PodRequirements"/>. The pod stays pending, so that it is not replaced in a loop.
    /// </exception>
    public static void Check(Pod pod, Container container)
    {
        if (PodRequirements.FindUnmet(pod, container) is not { } unmet) return;
        throw new ConfigurationMissingException(unmet.Message);
    }
}
