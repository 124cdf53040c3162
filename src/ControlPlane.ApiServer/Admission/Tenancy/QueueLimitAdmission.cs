using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>
/// Applies queue limits and guarantees to the two writes that take capacity without the scheduler: creating a pod with
/// <c>spec.nodeName</c>, and resizing a bound pod. The limits also apply to the bindings of other schedulers.
/// </summary>
/// <remarks>
/// It counts the queue's bound pods and open offers in the store, which is affordable because these writes are rare. A
/// round that the scheduler commits at the same moment is not counted.
/// </remarks>
internal sealed class QueueLimitAdmission(StoredValueValidator values) : AdmissionPlugin
{
    private const string Gpu = "nvidia.com/gpu";

    public override bool Handles(in AdmissionTarget target) =>
        target.Resource == Pod.Resource && (target.CreatesObject || target.Subresource is "resize" or "binding");

    // A binding's fast path leaves out the pods of other schedulers.
    public override bool BlocksFastPath(StoreView view, in AdmissionTarget target) => target.Subresource != "binding";

    public override void Commit(AdmissionRequest request)
    {
        // The scheduler has charged the offer to the queue.
        if (request.OfferTransaction is not null) return;
        if (PodOf(request).Text("spec", "nodeName").Length == 0 || request.NamespaceRecord is not { } home) return;
        var queues = values.All<Queue>(request.View, null).ToDictionary(found => found.Object.Metadata.Name);
        foreach (var name in AncestryOf(QueueOf(home)))
        {
            var (record, queue) = queues[name];
            if (LimitOf(queue.Spec) is not { Count: > 0 } limit) continue;
            RequireWithinLimit(request, name, limit, UsageOf(request.View, NamespacesOf(name)));
            // Concurrent writes that counted the same pods conflict on the queue.
            request.Include(Replacement.Touching(record));
            request.LockKey = "/queues";
        }

        if (request.ForeignPod is not null) return;
        foreach (var name in queues.Keys.Except(AncestryOf(QueueOf(home))))
        {
            if (queues[name].Object.Spec.Guarantee is { Count: > 0 } guarantee)
            {
                RequireUnreserved(request, AmountsOf(guarantee), NamespacesOf(name));
            }
        }

        List<string> NamespacesOf(string queue) => [.. values.All<Namespace>(request.View, null)
            .Where(found => AncestryOf(QueueOf(found.Record)).Contains(queue))
            .Select(found => found.Object.Metadata.Name)];

        // The queue and its parents. Guards against a cycle, which the etcd port could introduce.
        IEnumerable<string> AncestryOf(string? name)
        {
            for (var seen = new HashSet<string>(); name is not null && queues.ContainsKey(name) && seen.Add(name);)
            {
                yield return name;
                name = queues[name].Object.Spec.Parent;
            }
        }
    }

    private static JsonObject? PodOf(AdmissionRequest request) =>
        request.Subresource == "binding" ? request.ForeignPod : request.Object;

    private static void RequireWithinLimit(
        AdmissionRequest request, string queue, Dictionary<string, Quantity> limit, Dictionary<string, Quantity> used)
    {
        var before = DemandOf(request.OldObject);
        var after = DemandOf(PodOf(request));
        foreach (var (resource, max) in limit)
        {
            var increase = after.GetValueOrDefault(resource) - before.GetValueOrDefault(resource);
            if (increase <= Quantity.Zero || used.GetValueOrDefault(resource) + increase <= max) continue;
            throw ApiErrors.Forbidden(Pod.Resource, request.Name,
                $"queue \"{queue}\" has a limit of {resource}: {max}. It uses {used.GetValueOrDefault(resource)}, and "
                    + $"the pod requests {increase} more. {RemedyOf(request)}");
        }
    }

    // A workload with spec.nodeName would otherwise replace each preempted pod before the preemptor can be bound.
    private void RequireUnreserved(
        AdmissionRequest request, Dictionary<string, Quantity> guarantee, List<string> namespaces)
    {
        var view = request.View;
        var nodeName = request.Object.Text("spec", "nodeName");
        var before = DemandOf(request.OldObject);
        var after = DemandOf(request.Object);
        var increased = guarantee.Keys.Where(name => IncreaseOf(name) > Quantity.Zero).ToList();
        if (increased.Count == 0) return;
        var nominated = Sum(namespaces.SelectMany(name => values.All<Pod>(view, name)).Select(found => found.Object)
            .Where(pod => !pod.IsBound && pod.Status.NominatedNodeName == nodeName).SelectMany(DemandOf));
        if (nominated.Count == 0) return;
        var allocatable = AmountsOf(values.All<Node>(view, null).Select(found => found.Object)
            .FirstOrDefault(node => node.Metadata.Name == nodeName)?.Status.Allocatable);
        var bound = Sum(values.All<Pod>(view, null).Select(found => found.Object)
            .Where(pod => pod.Spec.NodeName == nodeName && !pod.IsFinished && !Reclaiming.IsRevocable(pod))
            .SelectMany(DemandOf));
        var used = UsageOf(view, namespaces);
        foreach (var name in increased)
        {
            if (!nominated.TryGetValue(name, out var reserved) || guarantee[name] <= used.GetValueOrDefault(name)
                || bound.GetValueOrDefault(name) + reserved + IncreaseOf(name) <= allocatable.GetValueOrDefault(name))
            {
                continue;
            }

            throw ApiErrors.Forbidden(Pod.Resource, request.Name,
                $"node \"{nodeName}\" has {name}: {reserved} reserved for another queue's guarantee, and the pod "
                    + $"requests {IncreaseOf(name)} more, which does not fit. {RemedyOf(request)}");
        }

        Quantity IncreaseOf(string name) => after.GetValueOrDefault(name) - before.GetValueOrDefault(name);
    }

    private static string RemedyOf(AdmissionRequest request)
    {
        if (request.ForeignPod is not null) return "Request less, or omit spec.schedulerName so that the pod can wait";
        return "Request less" + (request.OldObject is null ? ", or omit spec.nodeName so that the pod can wait" : "");
    }

    private Dictionary<string, Quantity> UsageOf(StoreView view, List<string> namespaces)
    {
        var offers = namespaces.SelectMany(name => values.All<Offer>(view, name)).Select(found => found.Object)
            .Where(offer => offer.IsOpen);
        var pods = namespaces.SelectMany(name => values.All<Pod>(view, name)).Select(found => found.Object)
            .Where(
                pod => !string.IsNullOrEmpty(pod.Spec.NodeName) && !pod.IsFinished);
        return Sum(pods.SelectMany(DemandOf).Concat(offers.SelectMany(DemandOf)));
    }

    private static Dictionary<string, Quantity> Sum(IEnumerable<KeyValuePair<string, Quantity>> amounts)
    {
        var sum = new Dictionary<string, Quantity>();
        foreach (var (resource, amount) in amounts) sum[resource] = sum.GetValueOrDefault(resource) + amount;
        return sum;
    }

    internal static string QueueOf(Record @namespace) =>
        MetadataReader.Labels(@namespace.Value.Span)?.GetValueOrDefault(Queue.NamespaceLabel) is { Length: > 0 } name
            ? name : Queue.DefaultName;

    // A queue that does not borrow is limited to its guarantee.
    private static Dictionary<string, Quantity> LimitOf(QueueSpec spec) =>
        AmountsOf(spec.Limit, spec.Borrowing == false ? spec.Guarantee : null);

    // A later list overrides an earlier one.
    private static Dictionary<string, Quantity> AmountsOf(params IReadOnlyDictionary<string, string>?[] lists)
    {
        var parsed = new Dictionary<string, Quantity>();
        foreach (var amounts in lists)
        {
            foreach (var (resource, text) in amounts ?? new Dictionary<string, string>())
            {
                if (Quantity.TryParse(text, out var amount)) parsed[resource] = amount;
            }
        }

        return parsed;
    }

    private static IEnumerable<KeyValuePair<string, Quantity>> DemandOf(Offer offer) =>
        (offer.Spec.Resources?.Keys ?? []).Select(name => KeyValuePair.Create(name, offer.AmountOf(name)));

    private static SortedDictionary<string, Quantity> DemandOf(JsonObject? pod) =>
        pod is null ? [] : DemandOf(pod.Deserialize(Pod.TypeInfo)!);

    private static SortedDictionary<string, Quantity> DemandOf(Pod pod)
    {
        var demand = PodTotals.Requests(pod.Spec);
        demand["pods"] = Quantity.FromValue(1);
        if (demand.Remove(Pod.GpuPartResource, out var thousandths))
        {
            demand[Gpu] = demand.GetValueOrDefault(Gpu) + Quantity.FromMilli(thousandths.Value);
        }

        return demand;
    }
}
