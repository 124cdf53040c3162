using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Store.States;
using static ControlPlane.Simulation.ControlPlanes.ConvergenceCheck;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>The state that the objects of <see cref="ServiceTenant"/> must converge to.</summary>
internal static class ServiceConvergence
{
    /// <summary>Returns the first unmet condition, or null.</summary>
    /// <param name="ready">The pods that are ready and not terminating.</param>
    public static string? Missing(StoreView view, List<Pod> ready, int nodeCount) =>
        OfStatefulSets(view, ready) ?? OfDaemonSets(view, ready, nodeCount) ?? OfVolumes(view)
        ?? OfEndpoints(view, ready);

    private static string? OfStatefulSets(StoreView view, List<Pod> ready)
    {
        foreach (var set in All<StatefulSet>(view))
        {
            var wanted = Enumerable.Range(0, set.Spec.Replicas ?? 1).Select(index => $"{set.Metadata.Name}-{index}");
            var pods = ready.Where(pod => pod.Metadata.ControllerRef?.Uid == set.Metadata.Uid)
                .Select(pod => pod.Metadata.Name).ToList();
            if (pods.SequenceEqual(wanted) && set.Status.UpdatedReplicas == pods.Count) continue;
            return $"stateful set {set.Metadata.Name} wants {set.Spec.Replicas} pods and has "
                + $"[{string.Join(' ', pods)}], {set.Status.UpdatedReplicas} of them updated";
        }

        return null;
    }

    private static string? OfDaemonSets(StoreView view, List<Pod> ready, int nodeCount)
    {
        var sets = All<DaemonSet>(view);
        foreach (var set in sets)
        {
            var nodes = ready.Where(pod => pod.Metadata.ControllerRef?.Uid == set.Metadata.Uid)
                .Select(pod => pod.Spec.NodeName).ToList();
            if (nodes.Count == nodeCount && nodes.Distinct().Count() == nodeCount
                && set.Status.UpdatedNumberScheduled == nodeCount) continue;
            return $"daemon set {set.Metadata.Name} runs on [{string.Join(' ', nodes)}], "
                + $"{set.Status.UpdatedNumberScheduled} of them updated";
        }

        var ingressCount = All<IngressView>(view).Count;
        var hasProxies = sets.Exists(set => set.Metadata.Name == BuiltInIngress.Name);
        return hasProxies == ingressCount > 0 ? null : $"the proxies do not match the {ingressCount} Ingresses";
    }

    private static string? OfVolumes(StoreView view)
    {
        var claims = All<PersistentVolumeClaim>(view);
        var left = All<PersistentVolume>(view)
            .Find(volume => !claims.Exists(claim => claim.Spec.VolumeName == volume.Metadata.Name));
        return left is null ? null : $"volume {left.Metadata.Name} has no claim";
    }

    private static string? OfEndpoints(StoreView view, List<Pod> ready)
    {
        var slices = All<EndpointSlice>(view);
        var legacy = All<Endpoints>(view);
        foreach (var service in All<Service>(view).Where(service => service.FollowsPods))
        {
            var name = service.Metadata.Name;
            var wanted = Sorted(ready
                .Where(pod => pod.Metadata.Namespace == service.Metadata.Namespace
                    && pod.Metadata.Labels?.GetValueOrDefault("app") == service.Spec.Selector!["app"])
                .Select(pod => $"{pod.Metadata.Name}@{pod.Status.PodIP}"));
            var sliced = Sorted(slices.Where(slice => slice.ServiceName == name).SelectMany(slice => slice.Endpoints)
                .Select(one => $"{one.TargetRef?.Name}@{(one.Conditions?.Ready == true ? one.Addresses[0] : "none")}"));
            if (sliced != wanted) return $"service {name} has the endpoints [{sliced}] and the ready pods [{wanted}]";
            var listed = Sorted(legacy.Where(one => one.Metadata.Name == name).SelectMany(one => one.Subsets)
                .SelectMany(subset => subset.Addresses).Select(one => $"{one.TargetRef?.Name}@{one.Ip}"));
            if (listed != wanted) return $"Endpoints {name} lists [{listed}], and the ready pods are [{wanted}]";
        }

        return null;
    }

    private static string Sorted(IEnumerable<string> items) => string.Join(' ', items.Order(StringComparer.Ordinal));
}
