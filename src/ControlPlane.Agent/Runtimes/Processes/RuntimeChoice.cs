using System.Collections.Concurrent;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// Decides whether a pod runs as containers or as host processes (ADR 45). Only the pod's annotation and the agent's
/// flag select the host: neither a failed pull nor a host that cannot run images does.
/// </summary>
/// <param name="defaultsToImages">The default for pods without the annotation.</param>
/// <param name="unsupportedReason">The reason why this agent cannot run containers, or null if it can.</param>
internal sealed class RuntimeChoice(bool defaultsToImages, Lazy<string?> unsupportedReason)
{
    /// <summary>The annotation that selects <c>images</c> or <c>process</c>. Other clusters ignore it.</summary>
    public const string Annotation = RuntimeLabels.Runtime;

    public const string HostRemedy = $"annotate the pod with {Annotation}: process, or start the agent with "
        + "--runtime process.";

    // For each adopted pod, by UID: whether it was started from its images.
    private readonly ConcurrentDictionary<string, bool> _startedFromImages = new();

    /// <summary>A sentence explaining why this agent cannot run containers, or null if it can.</summary>
    public string? UnsupportedReason => unsupportedReason.Value;

    /// <summary>Returns a sentence explaining why a pod runs as host processes.</summary>
    public static string ReasonFor(Pod pod) => AnnotationOf(pod) != ""
        ? $"Its annotation {Annotation} requests this."
        : $"The agent has --runtime process. To run the images, annotate the pod with {Annotation}: images";

    /// <summary>Returns a hint to append to a start failure, or an empty string if the pod needs the image.</summary>
    public static string HintFor(Pod pod, int container)
    {
        if (AnnotationOf(pod) != "" || pod.Spec.IsEphemeral(container)) return "";
        var hasCommands = pod.Spec.InitContainers.Concat(pod.Spec.Containers).All(one => !one.Command.IsEmpty);
        return hasCommands ? $"To run the command as a host process instead, {HostRemedy}" : "";
    }

    /// <summary>Returns whether the pod's next container starts from its image.</summary>
    /// <exception cref="CannotRunException">The annotation has an invalid value.</exception>
    public bool StartsImages(Pod pod) => Requested(pod) ?? throw new CannotRunException(
        $"annotation {Annotation} is \"{AnnotationOf(pod)}\"; it must be \"images\" or \"process\"");

    /// <summary>Returns whether the pod now runs its images, or null if the annotation has an invalid value.</summary>
    public bool? Find(Pod pod)
    {
        var followsAgent = defaultsToImages && AnnotationOf(pod) == "";
        return followsAgent ? _startedFromImages.GetValueOrDefault(pod.Metadata.Uid, true) : Requested(pod);
    }

    /// <summary>Records how a pod was started before the agent restarted, which holds until its next start.</summary>
    public void Adopt(Pod pod, bool ranImages) => _startedFromImages[pod.Metadata.Uid] = ranImages;

    public void Forget(Pod pod) => _startedFromImages.TryRemove(pod.Metadata.Uid, out _);

    private static string AnnotationOf(Pod pod) => pod.Metadata.Annotations?.GetValueOrDefault(Annotation) ?? "";

    private bool? Requested(Pod pod) => AnnotationOf(pod) switch
    {
        "images" => true,
        "process" => false,
        "" => defaultsToImages,
        _ => null,
    };
}
