using System.Collections.Frozen;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.ResourceQuotas;

/// <summary>Computes an object's quota usage, keyed by the resource names in a quota's <c>hard</c>.</summary>
public static class QuotaUsage
{
    private const string CountPrefix = "count/";
    private const string NodePorts = "services.nodeports";
    private const string LoadBalancers = "services.loadbalancers";
    private const string Storage = "requests.storage";
    private const string OfClass = ".storageclass.storage.k8s.io/";

    // These kinds can also be counted under their legacy names, without the count/ prefix.
    private static readonly FrozenSet<string> PlainCounts = FrozenSet.Create(
        "configmaps", "persistentvolumeclaims", "replicationcontrollers", "resourcequotas", "secrets", "services");

    private static readonly FrozenSet<string> PlainRequests = FrozenSet.Create("cpu", "memory", "ephemeral-storage");

    /// <summary>Returns whether a quota can limit the named resource.</summary>
    public static bool IsKnown(string name) => IsCount(name) || IsOfPods(name) || IsOfClaims(name);

    /// <summary>Returns whether the name is an object count.</summary>
    public static bool IsCount(string name) =>
        name == "pods" || IsOfServices(name) || KindOf(name) is not null
            || name.EndsWith(OfClass + "persistentvolumeclaims", StringComparison.Ordinal);

    /// <summary>Returns whether the name measures claims by size or storage class.</summary>
    public static bool IsOfClaims(string name) =>
        name == Storage || name.EndsWith(OfClass + Storage, StringComparison.Ordinal)
            || name.EndsWith(OfClass + "persistentvolumeclaims", StringComparison.Ordinal);

    /// <summary>Returns whether the name measures services by type.</summary>
    public static bool IsOfServices(string name) => name is NodePorts or LoadBalancers;

    /// <summary>Returns whether the name measures only pods, so that scopes can apply.</summary>
    public static bool IsOfPods(string name) => name is "pods" or "count/pods" || PlainRequests.Contains(name)
        || (AmountOf(name) is not null && !IsOfClaims(name));

    /// <summary>
    /// Returns the qualified resource that a name counts, such as <c>jobs.batch</c>, or null if the name is not a plain
    /// object count.
    /// </summary>
    public static string? KindOf(string name)
    {
        if (name.StartsWith(CountPrefix, StringComparison.Ordinal)) return name[CountPrefix.Length..];
        return PlainCounts.Contains(name) ? name : null;
    }

    /// <summary>Returns an object's usage of one quota.</summary>
    /// <param name="document">The object, or null if it does not exist.</param>
    public static Dictionary<string, Quantity> Of(
        ResourceQuotaSpec quota, ResourceDescriptor resource, JsonObject? document)
    {
        if (document is null) return [];
        if (resource == Service.Resource) return Of(document.Deserialize(Service.TypeInfo)!);
        if (resource == PersistentVolumeClaim.Resource)
        {
            return Of(document.Deserialize(PersistentVolumeClaim.TypeInfo)!);
        }

        if (resource != Pod.Resource) return Of(resource);
        var pod = document.Deserialize(Pod.TypeInfo)!;
        return Matches(quota, pod) ? Of(pod) : [];
    }

    /// <summary>
    /// Returns whether an update can change usage, as when a pod finishes or is resized, a service changes type, or a
    /// claim changes size.
    /// </summary>
    public static bool MayDiffer(ResourceDescriptor resource, JsonObject before, JsonObject after)
    {
        if (resource == Pod.Resource && IsFinished(before) != IsFinished(after)) return true;
        return (resource == Pod.Resource || resource == Service.Resource || resource == PersistentVolumeClaim.Resource)
            && !JsonNode.DeepEquals(before["spec"], after["spec"]);
    }

    /// <summary>
    /// Returns the requests and limits that a quota requires but a new pod omits, with the affected containers: <c>cpu
    /// for: web,proxy</c>.
    /// </summary>
    public static IEnumerable<string> Missing(ResourceQuotaSpec quota, ResourceDescriptor resource, JsonObject document)
    {
        if (resource != Pod.Resource || quota.Hard is null) yield break;
        var pod = document.Deserialize(Pod.TypeInfo)!;
        if (!Matches(quota, pod) || PodTotals.HasPodLevelResources(pod.Spec)) yield break;
        foreach (var name in quota.Hard.Keys.Order(StringComparer.Ordinal))
        {
            var containers = string.Join(",", Unspecified(name, pod));
            if (containers.Length > 0) yield return $"{name} for: {containers}";
        }
    }

    // Returns the object count usage, which every kind has.
    private static Dictionary<string, Quantity> Of(ResourceDescriptor resource)
    {
        var one = Quantity.FromValue(1);
        var usage =
            new Dictionary<string, Quantity>(StringComparer.Ordinal) { [CountPrefix + resource.QualifiedName] = one };
        if (PlainCounts.Contains(resource.QualifiedName)) usage[resource.Plural] = one;
        return usage;
    }

    /// <summary>Returns a pod's usage. A finished pod counts only toward <c>count/pods</c>.</summary>
    public static Dictionary<string, Quantity> Of(Pod pod)
    {
        var usage = Of(Pod.Resource);
        if (pod.IsFinished) return usage;
        usage["pods"] = Quantity.FromValue(1);
        foreach (var (name, amount) in PodTotals.Requests(pod.Spec))
        {
            usage["requests." + name] = amount;
            if (PlainRequests.Contains(name)) usage[name] = amount;
        }

        foreach (var (name, amount) in PodTotals.Limits(pod.Spec)) usage["limits." + name] = amount;
        return usage;
    }

    /// <summary>Returns a service's usage: its object count, node ports and load balancer.</summary>
    public static Dictionary<string, Quantity> Of(Service service)
    {
        var usage = Of(Service.Resource);
        if (service.Spec.Type == "NodePort") usage[NodePorts] = Quantity.FromValue(service.Spec.Ports.Length);
        if (service.Spec.Type != "LoadBalancer") return usage;
        usage[NodePorts] = Quantity.FromValue(service.Spec.Ports.Count(port => port.NodePort > 0));
        usage[LoadBalancers] = Quantity.FromValue(1);
        return usage;
    }

    /// <summary>Returns a claim's usage: its object count and size, both overall and for its storage class.</summary>
    public static Dictionary<string, Quantity> Of(PersistentVolumeClaim claim)
    {
        var usage = Of(PersistentVolumeClaim.Resource);
        _ = Quantity.TryParse(claim.Spec.Resources.Requests?.GetValueOrDefault("storage") ?? "0", out var size);
        usage[Storage] = size;
        if (claim.ClassName is not { Length: > 0 } storageClass) return usage;
        usage[storageClass + OfClass + Storage] = size;
        usage[storageClass + OfClass + "persistentvolumeclaims"] = Quantity.FromValue(1);
        return usage;
    }

    /// <summary>Returns whether a pod matches a quota's scopes.</summary>
    public static bool Matches(ResourceQuotaSpec quota, Pod pod) =>
        quota.Scopes.All(scope => IsIn(pod, scope))
            && (quota.ScopeSelector?.MatchExpressions.All(expression => Matches(expression, pod)) ?? true);

    // Returns the containers that omit the named request or limit. Only CPU and memory are required.
    private static IEnumerable<string> Unspecified(string name, Pod pod)
    {
        if ((PlainRequests.Contains(name) ? (false, name) : AmountOf(name)) is not var (isLimit, resource)
            || resource is not ("cpu" or "memory"))
        {
            return [];
        }

        return pod.Spec.Containers.Concat(pod.Spec.InitContainers)
            .Where(container => (
                isLimit ? container.Resources?.Limits : container.Resources?.Requests)?.ContainsKey(resource) != true)
            .Select(container => container.Name);
    }

    private static bool IsFinished(JsonObject pod) =>
        pod.Object("status").Text("phase") is PodPhase.Succeeded or PodPhase.Failed;

    // Splits a name such as "limits.cpu".
    private static (bool IsLimit, string Resource)? AmountOf(string name)
    {
        if (name.StartsWith("limits.", StringComparison.Ordinal)) return (true, name["limits.".Length..]);
        return name.StartsWith("requests.", StringComparison.Ordinal) ? (false, name["requests.".Length..]) : null;
    }

    private static bool IsIn(Pod pod, string scope) => scope switch
    {
        "Terminating" => pod.Spec.ActiveDeadlineSeconds >= 0,
        "NotTerminating" => pod.Spec.ActiveDeadlineSeconds is null,
        "BestEffort" => pod.Status.QosClass == "BestEffort",
        "NotBestEffort" => pod.Status.QosClass != "BestEffort",
        "PriorityClass" => !string.IsNullOrEmpty(pod.Spec.PriorityClassName),
        "CrossNamespacePodAffinity" =>
            CrossesNamespaces(pod.Spec.Affinity?.PodAffinity) || CrossesNamespaces(pod.Spec.Affinity?.PodAntiAffinity),
        _ => false,
    };

    private static bool CrossesNamespaces(PodAffinity? affinity) => affinity is not null
        && affinity.RequiredDuringSchedulingIgnoredDuringExecution
            .Concat(affinity.PreferredDuringSchedulingIgnoredDuringExecution.Select(term => term.PodAffinityTerm))
            .Any(term => !term.Namespaces.IsEmpty || term.NamespaceSelector is not null);

    private static bool Matches(QuotaScopeRequirement requirement, Pod pod)
    {
        var values = requirement.Values;
        return requirement.Operator switch
        {
            "In" => values.Contains(pod.Spec.PriorityClassName ?? ""),
            "NotIn" => !values.Contains(pod.Spec.PriorityClassName ?? ""),
            "DoesNotExist" => !IsIn(pod, requirement.ScopeName),
            _ => IsIn(pod, requirement.ScopeName),
        };
    }
}
