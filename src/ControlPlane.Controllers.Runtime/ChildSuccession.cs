using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ResourceQuotas;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// Decides whether old children must be deleted before their successors, which is so only if a quota or a node port
/// that they hold is the sole obstacle. Dry runs rule out other obstacles.
/// </summary>
internal sealed class ChildSuccession(IResourceClient client, string manager)
{
    private const string PortTaken = "provided port is already allocated";
    private const string HealthCheckPort = "healthCheckNodePort";

    /// <summary>Returns the old children to delete for a rejected create, or none.</summary>
    public async Task<IReadOnlyList<ResourceObject>> ObstaclesAsync(
        PlanStep.Create create, ApiStatus rejection, CancellationToken cancellationToken)
    {
        if (create.Succession is not { } succession) return [];
        var holders = await HoldersAsync(create, create.Document, rejection, cancellationToken);
        if (holders is null) return [];

        // Any of the new children may be the successor of a holder.
        foreach (var other in succession.New.Where(document => !ReferenceEquals(document, create.Document)))
        {
            if (await DryRunAsync(create, other, cancellationToken) is not { } error) continue;
            if (await HoldersAsync(create, other, error, cancellationToken) is null) return [];
        }

        return holders;
    }

    // Returns null if the document would also be rejected without the old children.
    private async Task<List<ResourceObject>?> HoldersAsync(
        PlanStep.Create create, JsonObject document, ApiStatus rejection, CancellationToken cancellationToken)
    {
        var old = create.Succession!.Old;
        var holders = new List<ResourceObject>();
        if (create.Resource == Service.Resource && IsAboutPorts(rejection))
        {
            var wanted = NodePortsOf(document);
            holders.AddRange(old.Where(item => NodePortsOf(item.ToDocument()).Overlaps(wanted)));
            if (holders.Count == 0) return null;

            // Ports are allocated before the other checks run, so the rejection shows nothing about those.
            var held = holders.SelectMany(item => NodePortsOf(item.ToDocument())).ToHashSet();
            if (await DryRunAsync(create, WithoutPorts(document, held), cancellationToken) is not { } next)
            {
                return holders;
            }

            rejection = next;
        }

        // Quotas are checked last.
        if (ExceededQuota.ParseAll(rejection) is not { } quotas) return null;
        foreach (var (name, excess) in quotas.SelectMany(quota => quota.Excess))
        {
            var freed = Quantity.Zero;
            foreach (var item in holders.Union(old).ToList())
            {
                if (freed >= excess) break;
                var amount = AmountOf(item, name, document);
                freed += amount;
                if (amount > Quantity.Zero && !holders.Contains(item)) holders.Add(item);
            }

            if (freed < excess) return null;
        }

        return holders;
    }

    private async Task<ApiStatus?> DryRunAsync(
        PlanStep.Create create, JsonObject document, CancellationToken cancellationToken)
    {
        var @namespace = create.Resource.IsNamespaced ? document.Text("metadata", "namespace") : null;
        try
        {
            await client.CreateAsync(create.Resource, @namespace, PlanExecutor.Encode(document),
                new WriteQuery(manager, DryRun: true), cancellationToken);
            return null;
        }
        catch (ApiException error)
        {
            // An earlier step of the plan may have created it.
            return error.IsAlreadyExists ? null : error.Status;
        }
    }

    // A plug-in may not read quotas, so a pod counts only if it is in every scope that its successor is in.
    private static Quantity AmountOf(ResourceObject old, string name, JsonObject successor)
    {
        var document = old.ToDocument();
        var isComparable = old.Namespace == successor.Text("metadata", "namespace")
            && (old.Resource != Pod.Resource || ScopesOf(document) == ScopesOf(successor));
        return isComparable ? QuotaUsage.Of(new(), old.Resource, document).GetValueOrDefault(name) : Quantity.Zero;
    }

    private static (string Class, bool IsTerminating, bool IsBestEffort, string? Affinity) ScopesOf(JsonObject pod) => (
        pod.Text("spec", "priorityClassName"),
        pod.At("spec", "activeDeadlineSeconds") is not null,
        pod.Items("spec", "containers").Concat(pod.Items("spec", "initContainers"))
            .All(container => container.Object("resources") is not { Count: > 0 }),
        pod.At("spec", "affinity")?.ToJsonString());

    private static bool IsAboutPorts(ApiStatus status) =>
        status is { Code: 422, Details.Causes: { IsDefaultOrEmpty: false } causes }
        && causes.All(cause => cause.Message.EndsWith(PortTaken, StringComparison.Ordinal));

    private static HashSet<long> NodePortsOf(JsonObject service) =>
    [
        .. service.Items("spec", "ports").Select(port => port.Number("nodePort"))
            .Append(service.Number("spec", HealthCheckPort)).OfType<long>(),
    ];

    private static JsonObject WithoutPorts(JsonObject service, HashSet<long> ports)
    {
        var copy = (JsonObject)service.DeepClone();
        foreach (var port in copy.Items("spec", "ports"))
        {
            if (ports.Contains(port.Number("nodePort") ?? 0)) port.Remove("nodePort");
        }

        if (ports.Contains(copy.Number("spec", HealthCheckPort) ?? 0)) copy.Object("spec")!.Remove(HealthCheckPort);
        return copy;
    }
}
