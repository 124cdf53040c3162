using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.ApiServer.Writes;

/// <summary>Divides an offer among its tasks, and checks that they stay within it.</summary>
internal static class OfferCapacity
{
    private const string Gpu = "nvidia.com/gpu";

    /// <summary>Gives each pod the offer's node, and its share of the ports and GPUs.</summary>
    /// <param name="pods">Documents that have not been validated yet.</param>
    /// <exception cref="ApiException">422 if the offer has too few ports.</exception>
    public static void Assign(Offer offer, IReadOnlyList<JsonObject> pods)
    {
        var named = pods.SelectMany(ContainersOf).SelectMany(container => container.Items("ports"))
            .Select(port => port.Number("hostPort")).ToHashSet();
        var ports = PortsOf(offer).Where(port => !named.Contains(port)).ToList();
        var gpus = offer.Spec.Gpus?.Split(',').ToList() ?? [];
        foreach (var (index, pod) in pods.Index())
        {
            pod.ObjectOrNew("spec").DefaultText("nodeName", offer.Spec.NodeName);
            var portCount = DynamicPorts.UnassignedCount(pod);
            if (portCount > ports.Count)
            {
                throw Invalid(offer, $"pods[{index}]", $"it needs {portCount} host ports, and the offer has "
                    + $"{ports.Count} left; raise the Framework's spec.hostPorts");
            }

            DynamicPorts.Assign(pod, ports[..portCount]);
            ports.RemoveRange(0, portCount);
            var gpuCount = Math.Min(gpus.Count, ContainersOf(pod).Sum(container =>
                Quantity.TryParse($"{container.At("resources", "limits", Gpu)}", out var amount)
                    ? (int)Math.Clamp(amount.Value, 0, gpus.Count) : 0));
            var annotations = pod.Metadata().ObjectOrNew("annotations");
            annotations.Remove(Reclaiming.RevocableAnnotation);
            if (offer.Spec.Revocable == true) annotations[Reclaiming.RevocableAnnotation] = "true";
            annotations.Remove(Pod.GpusAnnotation);
            if (gpuCount > 0) annotations[Pod.GpusAnnotation] = string.Join(',', gpus[..gpuCount]);
            gpus.RemoveRange(0, gpuCount);
        }
    }

    /// <param name="pods">The pods after admission, which can add requests and containers.</param>
    /// <exception cref="ApiException">422 if they need anything that was not offered.</exception>
    public static void RequireFit(Offer offer, IReadOnlyList<Pod> pods)
    {
        var names = new HashSet<string>();
        var freePorts = PortsOf(offer).ToHashSet();
        foreach (var (index, pod) in pods.Index())
        {
            var problem = names.Add(pod.Metadata.Name)
                ? PlacementProblemOf(offer, pod, freePorts) ?? RevocableProblemOf(offer, pod)
                : $"another pod is also named \"{pod.Metadata.Name}\"";
            if (problem is not null) throw Invalid(offer, $"pods[{index}]", problem);
        }

        var totals = pods.SelectMany(pod => PodTotals.Requests(pod.Spec))
            .AggregateBy(request => request.Key, Quantity.Zero, (sum, request) => sum + request.Value)
            .Append(new("pods", Quantity.FromValue(pods.Count)));
        foreach (var (resource, total) in totals.Where(total => total.Value > offer.AmountOf(total.Key)))
        {
            throw Invalid(offer, "pods", $"they request {resource}: {total}, and the offer has "
                + $"{offer.AmountOf(resource)}; launch fewer or smaller tasks");
        }
    }

    private static string? RevocableProblemOf(Offer offer, Pod pod)
    {
        var isRevocable = offer.Spec.Revocable == true;
        if (Reclaiming.IsRevocable(pod) != isRevocable)
        {
            return $"admission changed the annotation {Reclaiming.RevocableAnnotation}; make the webhook leave it as "
                + "it is";
        }

        if (!isRevocable || Reclaiming.MayBorrow(pod)) return null;
        return $"the offer is revocable, and the pod has {Reclaiming.BorrowAnnotation}: false or a required pod "
            + "anti-affinity; use a regular offer";
    }

    /// <summary>Checks the pod's node, and removes its host ports from <paramref name="freePorts"/>.</summary>
    private static string? PlacementProblemOf(Offer offer, Pod pod, HashSet<int> freePorts)
    {
        if (pod.Spec.NodeName != offer.Spec.NodeName)
        {
            return $"spec.nodeName is \"{pod.Spec.NodeName}\", but the offer has \"{offer.Spec.NodeName}\"; omit it";
        }

        var hostPorts = pod.Spec.InitContainers.Concat(pod.Spec.Containers).SelectMany(container => container.Ports)
            .Select(port => port.HostPort ?? 0).Where(port => port > 0).Distinct();
        foreach (var port in hostPorts)
        {
            if (freePorts.Remove(port)) continue;
            return $"host port {port} is not offered, or another pod has it; use the offer's spec.hostPorts";
        }

        return null;
    }

    private static IEnumerable<int> PortsOf(Offer offer) => offer.Spec.HostPorts.SelectMany(range => range.Ports());

    private static IEnumerable<JsonObject> ContainersOf(JsonObject pod) =>
        pod.Items("spec", "initContainers").Concat(pod.Items("spec", "containers"));

    private static ApiException Invalid(Offer offer, string field, string detail)
    {
        var errors = new FieldErrors();
        errors.Forbidden(field, detail);
        return ApiErrors.Invalid(OfferResponse.Kind, offer.Metadata.Name, errors);
    }
}
