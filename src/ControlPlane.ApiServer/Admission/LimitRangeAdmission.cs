using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.LimitRanges;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Applies a namespace's LimitRange defaults to new pods, and rejects pods and claims outside its bounds.
/// </summary>
internal sealed class LimitRangeAdmission(StoredValueValidator values) : AdmissionPlugin
{
    private const string Annotation = "kubernetes.io/limit-ranger";

    public override bool Handles(in AdmissionTarget target) => target.Resource == Pod.Resource
        ? target.CreatesObject || target.Subresource == "resize"
        : target.Resource == PersistentVolumeClaim.Resource && target.WritesObject;

    public override void Mutate(AdmissionRequest request)
    {
        if (request.Resource == Pod.Resource && request.OldObject is null)
        {
            Default(request.Object!, request.View, request.Namespace);
        }
    }

    public override void Validate(AdmissionRequest request)
    {
        if (request.Resource == Pod.Resource) Check(request.Object!, request.View, request.Namespace);
        else CheckClaim(request.Object!, request.View, request.Namespace);
    }

    /// <summary>Sets missing container requests and limits, and lists them in a pod annotation.</summary>
    private void Default(JsonObject pod, StoreView view, string? @namespace)
    {
        var notes = new List<string>();
        foreach (var item in ItemsOf(view, @namespace))
        {
            if (item.Type != "Container") continue;
            foreach (var (list, name) in (
                ReadOnlySpan<(string, string)>)[("containers", "container"), ("initContainers", "init container")])
            {
                foreach (var container in (pod.Object("spec")?[list] as JsonArray ?? []).OfType<JsonObject>())
                {
                    ApplyDefaults(container, "requests", item.DefaultRequest, name, notes);
                    ApplyDefaults(container, "limits", item.Default, name, notes);
                }
            }
        }

        if (notes.Count == 0) return;
        if (pod.Metadata()["annotations"] is not JsonObject annotations)
        {
            pod.Metadata()["annotations"] = annotations = [];
        }

        annotations[Annotation] = $"LimitRanger plugin set: {string.Join("; ", notes)}";
    }

    /// <summary>Validates a pod's resources after defaulting.</summary>
    /// <exception cref="ApiException">403, listing every violated bound.</exception>
    private void Check(JsonObject document, StoreView view, string? @namespace)
    {
        var items = ItemsOf(view, @namespace).ToList();
        if (items.Count == 0) return;
        var pod = document.Deserialize(Pod.TypeInfo)!;
        var problems = new List<string>();
        foreach (var item in items)
        {
            if (item.Type == "PersistentVolumeClaim") continue;
            if (item.Type == "Pod")
            {
                Check(item, PodTotals.Requests(pod.Spec), PodTotals.Limits(pod.Spec), problems);
                continue;
            }

            foreach (var container in pod.Spec.Containers.Concat(pod.Spec.InitContainers))
            {
                Check(item, Read(container.Resources?.Requests), Read(container.Resources?.Limits), problems);
            }
        }

        ThrowIfAny(Pod.Resource, pod.Metadata.Name, problems);
    }

    /// <summary>Validates a claim's size.</summary>
    /// <exception cref="ApiException">403, listing every violated bound.</exception>
    private void CheckClaim(JsonObject document, StoreView view, string? @namespace)
    {
        var problems = new List<string>();
        foreach (var item in ItemsOf(view, @namespace).Where(item => item.Type == "PersistentVolumeClaim"))
        {
            // Claims only have requests, so the request is checked as the limit too.
            var size = Read(document.Deserialize(PersistentVolumeClaim.TypeInfo)!.Spec.Resources.Requests);
            Check(item, size, size, problems);
        }

        ThrowIfAny(PersistentVolumeClaim.Resource, document.Metadata().Text("name"), problems);
    }

    private static void ThrowIfAny(ResourceDescriptor resource, string name, List<string> problems)
    {
        if (problems.Count == 0) return;
        var distinct = problems.Distinct().ToList();
        throw ApiErrors.Forbidden(
            resource, name, distinct.Count == 1 ? distinct[0] : $"[{string.Join(", ", distinct)}]");
    }

    private IEnumerable<LimitRangeItem> ItemsOf(StoreView view, string? @namespace) =>
        values.All<LimitRange>(view, @namespace).SelectMany(found => found.Object.Spec.Limits);

    private static void ApplyDefaults(
        JsonObject container,
        string field,
        IReadOnlyDictionary<string, string>? defaults,
        string containerKind,
        List<string> notes)
    {
        if (defaults is null || defaults.Count == 0) return;
        if (container["resources"] is not JsonObject resources) container["resources"] = resources = [];
        if (resources[field] is not JsonObject amounts) resources[field] = amounts = [];
        var set = new List<string>();
        foreach (var (name, amount) in defaults)
        {
            if (amounts.TryAdd(name, amount)) set.Add(name);
        }

        if (set.Count == 0) return;
        set.Sort(StringComparer.Ordinal);
        notes.Add($"{string.Join(", ", set)} {field[..^1]} for {containerKind} {container.Text("name")}");
    }

    private static void Check(
        LimitRangeItem item,
        IReadOnlyDictionary<string, Quantity> requests,
        IReadOnlyDictionary<string, Quantity> limits,
        List<string> problems)
    {
        foreach (var (name, min) in Read(item.Min))
        {
            var rule = $"minimum {name} usage per {item.Type} is {min}";
            if (!requests.TryGetValue(name, out var request)) problems.Add($"{rule}.  No request is specified");
            else if (request < min) problems.Add($"{rule}, but request is {request}");
            else if (limits.TryGetValue(name, out var limit) && limit < min)
            {
                problems.Add($"{rule}, but limit is {limit}");
            }
        }

        foreach (var (name, max) in Read(item.Max))
        {
            var rule = $"maximum {name} usage per {item.Type} is {max}";
            if (!limits.TryGetValue(name, out var limit)) problems.Add($"{rule}.  No limit is specified");
            else if (limit > max) problems.Add($"{rule}, but limit is {limit}");
            else if (requests.TryGetValue(name, out var request) && request > max)
            {
                problems.Add($"{rule}, but request is {request}");
            }
        }

        foreach (var (name, ratio) in Read(item.MaxLimitRequestRatio))
        {
            var rule = $"{name} max limit to request ratio per {item.Type} is {ratio}";
            if (!requests.TryGetValue(name, out var request) || request.IsZero)
            {
                problems.Add($"{rule}, but no request is specified or request is 0");
            }
            else if (!limits.TryGetValue(name, out var limit) || limit.IsZero)
            {
                problems.Add($"{rule}, but no limit is specified or limit is 0");
            }
            else if (Ratio(limit, request) > Ratio(ratio, Quantity.FromValue(1)))
            {
                problems.Add(FormattableString.Invariant($"{rule}, but provided ratio is {Ratio(limit, request):F6}"));
            }
        }
    }

    private static double Ratio(Quantity amount, Quantity to) => (double)amount.MilliValue / to.MilliValue;

    private static SortedDictionary<string, Quantity> Read(IReadOnlyDictionary<string, string>? amounts)
    {
        var read = new SortedDictionary<string, Quantity>(StringComparer.Ordinal);
        foreach (var (name, text) in amounts ?? new Dictionary<string, string>())
        {
            if (Quantity.TryParse(text, out var amount)) read[name] = amount;
        }

        return read;
    }
}
