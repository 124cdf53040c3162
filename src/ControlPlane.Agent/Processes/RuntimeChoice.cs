using System.Collections.Concurrent;
using ControlPlane.Agent.Environments;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Processes;

/// <summary>Which pods start from their images, when they do not say it themselves.</summary>
internal enum ImageUse
{
    Never,

    /// <summary>All, if this agent can run images. Otherwise pods with a command run it on the machine.</summary>
    WherePossible,

    Always,
}

/// <summary>Decides whether a pod runs its images or programs of this machine (ADR 56). No failure of a pod changes
/// the answer: a program of the machine never stands in for an image that could not be pulled.</summary>
/// <param name="use">The choice for pods that say nothing.</param>
/// <param name="missing">A sentence that says why this agent cannot run images. Null: it can.</param>
internal sealed class RuntimeChoice(ImageUse use, Lazy<string?> missing)
{
    /// <summary>The annotation by which a pod says it: <c>images</c> or <c>process</c>. Other clusters ignore
    /// it.</summary>
    public const string Annotation = RuntimeLabels.Runtime;

    // By uid: whether a pod that an earlier agent has started ran its images.
    private readonly ConcurrentDictionary<string, bool> _begun = new();

    /// <summary>A sentence that says why this agent cannot run images. Null: it can.</summary>
    public string? Missing => missing.Value;

    /// <summary>Whether the pod's containers start from their images.</summary>
    /// <exception cref="CannotRunException">The annotation has another value.</exception>
    public bool RunsImages(Pod pod) => Find(pod) ?? throw new CannotRunException(
        $"annotation {Annotation} is \"{WishOf(pod)}\"; it can be \"images\" or \"process\"");

    /// <summary>The same; null for an annotation with another value.</summary>
    public bool? Find(Pod pod) => WishOf(pod) switch
    {
        "images" => true,
        "process" => false,
        "" when use != ImageUse.WherePossible => use == ImageUse.Always,
        "" when _begun.TryGetValue(pod.Metadata.Uid, out var ranImages) => ranImages,
        "" => Missing is null || !HasProgramsHere(pod),
        _ => null,
    };

    /// <summary>Whether the pod runs programs of the machine only because this agent cannot run images.</summary>
    public bool IsFallback(Pod pod) =>
        use == ImageUse.WherePossible && WishOf(pod) == "" && Find(pod) == false && Missing is not null;

    /// <summary>A sentence that says why a pod runs programs of the machine.</summary>
    public string ReasonFor(Pod pod) => WishOf(pod) != "" ? $"Its annotation {Annotation} asks for that."
        : IsFallback(pod) ? Missing!
        : use == ImageUse.Never
            ? $"The agent has --runtime process. To run the images, annotate the pod with {Annotation}: images"
        : "It was started that way. A new pod runs its images.";

    /// <summary>A sentence to follow the failure of a pull. Empty: the pod cannot do without the image.</summary>
    public static string AdviceFor(Pod pod, int container) =>
        WishOf(pod) != "" || pod.Spec.IsEphemeral(container) || !HasProgramsHere(pod) ? ""
            : $"To run the command as a program of the machine instead, annotate the pod with {Annotation}: process, "
                + "or start the agent with --runtime process.";

    /// <summary>Notes how an earlier agent has started a pod. The pod goes on that way until it is gone.</summary>
    public void Recall(Pod pod, bool ranImages) => _begun[pod.Metadata.Uid] = ranImages;

    public void Forget(Pod pod) => _begun.TryRemove(pod.Metadata.Uid, out _);

    private static string WishOf(Pod pod) => pod.Metadata.Annotations?.GetValueOrDefault(Annotation) ?? "";

    private static bool HasProgramsHere(Pod pod) =>
        pod.Spec.InitContainers.Concat(pod.Spec.Containers).All(HasProgramHere);

    // Arguments alone belong to an entry point in the image, unless they are a command themselves. Only a
    // container with an image has an input to attach to.
    private static bool HasProgramHere(Container container) => !container.Command.IsEmpty
        || !container.Args.IsEmpty && container.Stdin != true
            && CommandLine.Find(container.Args[0], ContainerEnvironment.DefaultPath, "/") is not null;
}
