using System.Collections.Concurrent;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>Whether pods without a runtime annotation run from their images.</summary>
internal enum ImageUse
{
    Never,

    /// <summary>
    /// Yes, if the agent can run containers. Otherwise pods that have a command run as host processes.
    /// </summary>
    WherePossible,

    Always,
}

/// <summary>
/// Decides whether a pod runs as containers or as host processes (ADR 45). Pod failures never change the decision: a
/// failed image pull does not fall back to a host process.
/// </summary>
/// <param name="use">The default for pods without the annotation.</param>
/// <param name="unsupportedReason">The reason why this agent cannot run containers, or null if it can.</param>
internal sealed class RuntimeChoice(ImageUse use, Lazy<string?> unsupportedReason)
{
    /// <summary>The annotation that selects <c>images</c> or <c>process</c>. Other clusters ignore it.</summary>
    public const string Annotation = RuntimeLabels.Runtime;

    // For each adopted pod, by UID: whether it was started from its images.
    private readonly ConcurrentDictionary<string, bool> _startedFromImages = new();

    /// <summary>A sentence explaining why this agent cannot run containers, or null if it can.</summary>
    public string? UnsupportedReason => unsupportedReason.Value;

    /// <summary>Returns whether the pod runs from its images.</summary>
    /// <exception cref="CannotRunException">The annotation has an invalid value.</exception>
    public bool RunsImages(Pod pod) => Find(pod) ?? throw new CannotRunException(
        $"annotation {Annotation} is \"{AnnotationOf(pod)}\"; it must be \"images\" or \"process\"");

    /// <summary>Returns whether the pod runs from its images, or null if the annotation has an invalid value.</summary>
    public bool? Find(Pod pod) => AnnotationOf(pod) switch
    {
        "images" => true,
        "process" => false,
        "" when use != ImageUse.WherePossible => use == ImageUse.Always,
        "" when _startedFromImages.TryGetValue(pod.Metadata.Uid, out var ranImages) => ranImages,
        "" => UnsupportedReason is null || !CanRunOnHost(pod),
        _ => null,
    };

    /// <summary>Returns whether the pod runs as host processes only because this agent cannot run containers.</summary>
    public bool IsFallback(Pod pod) =>
        use == ImageUse.WherePossible && AnnotationOf(pod) == "" && Find(pod) == false && UnsupportedReason is not null;

    /// <summary>Returns a sentence explaining why a pod runs as host processes.</summary>
    public string ReasonFor(Pod pod)
    {
        if (AnnotationOf(pod) != "") return $"Its annotation {Annotation} requests this.";
        if (IsFallback(pod)) return UnsupportedReason!;
        return use == ImageUse.Never
            ? $"The agent has --runtime process. To run the images, annotate the pod with {Annotation}: images"
            : "It was started as a host process. A new pod will run its images.";
    }

    /// <summary>Returns a hint to append to a pull failure, or an empty string if the pod needs the image.</summary>
    public static string HintFor(Pod pod, int container) =>
        AnnotationOf(pod) != "" || pod.Spec.IsEphemeral(container) || !CanRunOnHost(pod) ? ""
            : $"To run the command as a host process instead, annotate the pod with {Annotation}: process, "
                + "or start the agent with --runtime process.";

    /// <summary>
    /// Records how a pod was started before the agent restarted. The pod keeps that runtime until it is deleted.
    /// </summary>
    public void Adopt(Pod pod, bool ranImages) => _startedFromImages[pod.Metadata.Uid] = ranImages;

    public void Forget(Pod pod) => _startedFromImages.TryRemove(pod.Metadata.Uid, out _);

    private static string AnnotationOf(Pod pod) => pod.Metadata.Annotations?.GetValueOrDefault(Annotation) ?? "";

    private static bool CanRunOnHost(Pod pod) =>
        pod.Spec.InitContainers.Concat(pod.Spec.Containers).All(HasHostCommand);

    // Args without a command are for the image's entrypoint, unless they form a command themselves. Only a container
    // with an image has a stdin to attach to.
    private static bool HasHostCommand(Container container) => !container.Command.IsEmpty
        || !container.Args.IsEmpty && container.Stdin != true
            && CommandLine.Find(container.Args[0], ContainerEnvironment.DefaultPath, "/") is not null;
}
