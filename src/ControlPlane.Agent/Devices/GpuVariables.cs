using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Agent.Devices;

/// <summary>The variables by which NVIDIA's runtime and CUDA select a container's GPUs.</summary>
internal static class GpuVariables
{
    /// <summary>The GPUs that NVIDIA's runtime adds to a container, by the host's indexes or by UUID.</summary>
    public const string Runtime = "NVIDIA_VISIBLE_DEVICES";

    /// <summary>The GPUs that CUDA uses, by their indexes among those that the process can open.</summary>
    public const string Cuda = "CUDA_VISIBLE_DEVICES";

    /// <summary>The value of <see cref="Runtime"/> that adds no GPU.</summary>
    public const string NoDevices = "void";

    /// <summary>Returns the variables for the GPUs of a pod's binding, on a node that assigns no GPUs itself.</summary>
    /// <param name="hasHostDevices">Whether the container can open all of the host's GPUs.</param>
    public static Dictionary<string, string> OfBinding(Pod pod, Container container, bool hasHostDevices)
    {
        if (pod.Metadata.Annotations?.GetValueOrDefault(Pod.GpusAnnotation) is not { } ofPod) return [];
        var gpus = PartOf(pod, container, ofPod.Split(','));
        var hostIndexes = string.Join(',', gpus);
        return new()
        {
            [Runtime] = gpus.Length == 0 ? NoDevices : hostIndexes,
            [Cuda] = hasHostDevices ? hostIndexes : string.Join(',', Enumerable.Range(0, gpus.Length)),
        };
    }

    /// <summary>Returns whether a container's manifest asks NVIDIA's runtime for every GPU.</summary>
    public static bool AsksForAll(Container container) =>
        container.Env.Any(variable => variable is { Name: Runtime, Value: "all" });

    /// <summary>Returns whether only its image would give a container GPUs, and it is no agent of the node.</summary>
    public static bool IsUnassigned(Pod pod, ContainerDevices devices) => !devices.HasHostDevices
        && !devices.Grant.Variables.ContainsKey(Runtime)
        && pod.Metadata.OwnerReferences?.Any(owner => owner.Kind == "DaemonSet") != true;

    /// <summary>Replaces the GPUs that a tenant's image or manifest names with those that were assigned.</summary>
    /// <param name="granted">The variables from the binding and from device plug-ins.</param>
    public static void Confine(
        Dictionary<string, string> environment, IEnumerable<KeyValuePair<string, string>> granted)
    {
        // Never left unset: containerd would add the image's value, and old CUDA images default to all GPUs.
        environment[Runtime] = granted.FirstOrDefault(variable => variable.Key == Runtime).Value ?? NoDevices;
    }

    private static string[] PartOf(Pod pod, Container container, string[] gpus)
    {
        var takenCount = 0;
        foreach (var request in DeviceRequest.Of(pod).Where(request => request.Resource == NodeTable.GpuName))
        {
            if (request.Container == container.Name) return [.. gpus.Skip(takenCount).Take(request.Count)];
            if (request is { IsReusable: false, Share: "" }) takenCount += request.Count;
        }

        return [];
    }
}
