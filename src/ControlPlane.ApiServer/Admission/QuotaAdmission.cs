using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ResourceQuotas;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Enforces ResourceQuotas. An object and the <c>status.used</c> of its quotas change in one revision, so concurrent
/// writers can neither exceed nor miscount a quota (ADR 25).
/// </summary>
internal sealed class QuotaAdmission(PipelineContext context) : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) =>
        target.CreatesObject || target.Operation is AdmissionOperation.Update or AdmissionOperation.Delete;

    // The fast paths either run this stage on the whole object or leave its usage unchanged.
    public override bool BlocksFastPath(StoreView view, in AdmissionTarget target) => false;

    public override void Commit(AdmissionRequest request)
    {
        var view = request.View;
        var @namespace = request.Namespace;
        if (request.Resource == ResourceQuota.Resource && request.Target.WritesObject)
        {
            Count(request.Object!, context.Values, view, context.Kinds.At(view), @namespace!);
            request.LockKey = @namespace;
            if (request.OldObject is null || !JsonNode.DeepEquals(request.OldObject["spec"], request.Object!["spec"]))
            {
                // Touch the namespace, so that concurrent creates admitted under the old limits are retried.
                request.Include(Replacement.Touching(request.NamespaceRecord!));
            }
        }

        var after = request.IsRemoval ? null : request.Object;
        foreach (var charge in Charge(context.Values, request, after))
        {
            request.Include(charge);
            request.LockKey ??= @namespace;
        }
    }

    /// <summary>
    /// Returns the quota updates to commit with a write. Empty if no quota counts the object or its usage is unchanged.
    /// </summary>
    /// <param name="after">The new object, or null on delete.</param>
    /// <exception cref="ApiException">
    /// 403 if the object would exceed a quota or omits a resource that a quota requires.
    /// </exception>
    private static IReadOnlyCollection<Replacement> Charge(
        StoredValueValidator values, AdmissionRequest request, JsonObject? after)
    {
        var view = request.View;
        var resource = request.Resource;
        var @namespace = request.Namespace;
        var before = request.OldObject;
        if (@namespace is null || CountOf(view, ResourceQuota.Resource, @namespace) == 0) return [];
        if (before is not null && after is not null && !QuotaUsage.MayDiffer(resource, before, after)) return [];

        List<Replacement>? replacements = null;
        List<ApiException> rejections = [];
        foreach (var (record, stored) in values.All<ResourceQuota>(view, @namespace))
        {
            var charged = request.OfferTransaction?.Pending(record);
            var quota = charged is null ? stored
                : StoredObjects.ToObject(ResourceQuota.Resource, charged).As<ResourceQuota>();
            // `Count` includes the quota itself. A transaction cannot both delete a quota and update its usage.
            if (resource == ResourceQuota.Resource && quota.Metadata.Name == before?.Metadata().Text("name")) continue;
            var previous = QuotaUsage.Of(quota.Spec, resource, before);
            var next = QuotaUsage.Of(quota.Spec, resource, after);
            var used = new SortedDictionary<string, Quantity>(StringComparer.Ordinal);
            var increase = new SortedDictionary<string, Quantity>(StringComparer.Ordinal);
            foreach (var name in (quota.Spec.Hard ?? new Dictionary<string, string>()).Keys)
            {
                var difference = next.GetValueOrDefault(name) - previous.GetValueOrDefault(name);
                if (difference.IsZero) continue;
                increase[name] = difference;
                var sum = Read(quota.Status.Used, name) + difference;
                used[name] = sum.IsNegative ? Quantity.Zero : sum;
            }

            var rejection = (before is null ? CheckAmounts(quota, resource, after!) : null)
                ?? CheckLimits(quota, resource, (after ?? before)!.Metadata().Text("name"), increase, used);
            if (rejection is not null) rejections.Add(rejection);
            if (used.Count == 0 || rejections.Count > 0) continue;
            var document = StoredObjects.ToDocument(charged ?? record);
            var total = document.ObjectOrNew("status").ObjectOrNew("used");
            foreach (var (name, amount) in used) total[name] = amount.ToString();
            (replacements ??= []).Add(new Replacement(record, StoredForm.Encode(document)));
        }

        return rejections.Count > 0 ? throw Combine(rejections) : replacements ?? [];
    }

    // The message names only the first quota, as in Kubernetes. The causes show a client what else it must free.
    private static ApiException Combine(List<ApiException> rejections)
    {
        if (rejections is [var only]) return only;
        var status = rejections[0].Status;
        var causes = rejections.Skip(1).Select(other => new FieldError("", "", other.Message));
        return new(status with { Details = status.Details! with { Causes = [.. causes] } });
    }

    /// <summary>Sets a quota's status to the current usage of its namespace.</summary>
    private static void Count(
        JsonObject document, StoredValueValidator values, StoreView view, ResourceRegistry registry, string @namespace)
    {
        var quota = document.Deserialize(ResourceQuota.TypeInfo)!;
        var used = new SortedDictionary<string, Quantity>(StringComparer.Ordinal);
        foreach (var name in quota.Spec.Hard?.Keys ?? [])
        {
            var kind = QuotaUsage.KindOf(name);
            var counted = kind is null or "pods"
                ? null
                : registry.All.FirstOrDefault(resource => resource.QualifiedName == kind && resource.IsNamespaced);
            used[name] = Quantity.FromValue(counted is null ? 0 : CountOf(view, counted, @namespace));
        }

        if (values.All<ResourceQuota>(view, @namespace).All(found => found.Object.Metadata.Name != quota.Metadata.Name))
        {
            // The quota is being created, and is not in the view yet.
            Add(used, [QuotaUsage.Of(quota.Spec, ResourceQuota.Resource, document)]);
        }

        if (used.Keys.Any(QuotaUsage.IsOfPods))
        {
            var pods = values.All<Pod>(view, @namespace).Select(found => found.Object);
            Add(used, pods.Where(pod => QuotaUsage.Matches(quota.Spec, pod)).Select(QuotaUsage.Of));
        }

        if (used.Keys.Any(QuotaUsage.IsOfServices))
        {
            var services = values.All<Service>(view, @namespace).Select(found => QuotaUsage.Of(found.Object));
            Add(used, services.Select(usage => usage.Where(amount => QuotaUsage.IsOfServices(amount.Key))));
        }

        if (used.Keys.Any(QuotaUsage.IsOfClaims))
        {
            var claims = values.All<PersistentVolumeClaim>(view, @namespace)
                .Select(found => QuotaUsage.Of(found.Object));
            Add(used, claims.Select(usage => usage.Where(amount => QuotaUsage.IsOfClaims(amount.Key))));
        }

        document["status"] = new JsonObject
        {
            ["hard"] = document.Object("spec")?["hard"]?.DeepClone() ?? new JsonObject(),
            ["used"] = new JsonObject(used.Select(amount => KeyValuePair.Create(
                amount.Key, (JsonNode?)amount.Value.ToString()))),
        };
    }

    internal static long CountOf(StoreView view, ResourceDescriptor resource, string @namespace)
    {
        var start = ObjectKeys.Prefix(resource, @namespace);
        return view.Count(start, ObjectKeys.EndOf(start));
    }

    private static void Add(
        SortedDictionary<string, Quantity> used, IEnumerable<IEnumerable<KeyValuePair<string, Quantity>>> usages)
    {
        foreach (var (name, amount) in usages.SelectMany(usage => usage))
        {
            if (used.TryGetValue(name, out var sum)) used[name] = sum + amount;
        }
    }

    private static ApiException? CheckAmounts(ResourceQuota quota, ResourceDescriptor resource, JsonObject document)
    {
        var missing = string.Join("; ", QuotaUsage.Missing(quota.Spec, resource, document));
        if (missing.Length == 0) return null;
        return ApiErrors.Forbidden(resource, document.Metadata().Text("name"),
            $"failed quota: {quota.Metadata.Name}: must specify {missing}");
    }

    private static ApiException? CheckLimits(
        ResourceQuota quota,
        ResourceDescriptor resource,
        string name,
        SortedDictionary<string, Quantity> increase,
        SortedDictionary<string, Quantity> used)
    {
        var exceeded = used.Where(amount => increase[amount.Key] > Quantity.Zero && amount.Value > Read(
            quota.Spec.Hard, amount.Key)).Select(amount => amount.Key).ToList();
        if (exceeded.Count == 0) return null;
        return ApiErrors.Forbidden(
            resource, name, $"exceeded quota: {quota.Metadata.Name}, requested: {Format(one => increase[one])},"
            + $" used: {Format(one => Read(quota.Status.Used, one))}, limited:"
                + $" {Format(one => Read(quota.Spec.Hard, one))}");

        string Format(Func<string, Quantity> amount) =>
            string.Join(",", exceeded.Select(one => $"{one}={amount(one)}"));
    }

    private static Quantity Read(IReadOnlyDictionary<string, string>? amounts, string name) =>
        amounts is not null && amounts.TryGetValue(name, out var text) && Quantity.TryParse(text, out var amount)
            ? amount
            : Quantity.Zero;
}
