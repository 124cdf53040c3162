using System.Collections.Immutable;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Planning;

namespace ControlPlane.Applying;

/// <summary>Predicts where the pods of manifests would run, for <c>controlplane plan</c> and the dashboard.</summary>
internal static class ManifestPlanner
{
    /// <summary>Returns whether an object is a pod or has a pod template.</summary>
    public static bool RunsPods(ResourceObject item) =>
        item.Resource.Kind == Pod.Resource.Kind || WorkloadPods.TemplateOf(item.ToDocument()) is not null;

    /// <param name="admitted">The objects as <paramref name="dryRun"/> returned them, in that order.</param>
    /// <exception cref="ApiException">The cluster cannot be read, or admission rejects a pod.</exception>
    /// <exception cref="UserException">A workload has too many pods to plan.</exception>
    public static async Task<List<ObjectPlan>> PlanAsync(
        IResourceClient client, DryRun dryRun, IEnumerable<ResourceObject> admitted,
        CancellationToken cancellationToken)
    {
        var existing = await PlacementPlanner.ReadAsync(client, cancellationToken);
        var objects = new List<ResourceObject>();
        foreach (var applied in admitted)
        {
            // If two manifests define the same object, the later one wins.
            objects.RemoveAll(item => item.Key == applied.Key);
            objects.Add(applied);
            if (applied.Resource == Pod.Resource || !PlacementPlanner.Kinds.Contains(applied.Resource)) continue;
            existing.RemoveAll(item => item.Key == applied.Key);
            existing.Add(applied);
        }

        var nodes = existing.FindAll(item => item.Resource.Kind == Node.Resource.Kind);
        var wanted = new List<(ResourceKey Key, int StayingCount, List<ResourceObject> Pods)>();
        foreach (var applied in objects)
        {
            var pods = PodsOf(applied, nodes);
            if (pods.Count == 0 && WorkloadPods.TemplateOf(applied.ToDocument()) is null) continue;
            var running = existing.FindAll(item => item.Resource.Kind == Pod.Resource.Kind && IsOf(item, applied));
            var stays = await HasSameTemplateAsync(client, applied, cancellationToken);
            var present = ExistingPods.Of(applied, stays ? running : [], pods);
            // Pods with an outdated template are replaced and free their resources. Pending pods are planned like
            // missing ones.
            existing.RemoveAll(stays
                ? pod => present.Waiting.Contains(pod) || present.Surplus.Contains(pod)
                : running.Contains);
            var added = (await AdmitAsync(dryRun, applied, present.Missing, cancellationToken)).ToList();
            await AddClaimsAsync(dryRun, applied, added, existing, cancellationToken);
            wanted.Add((applied.Key, present.PlacedCount, [.. present.Waiting, .. added]));
        }

        existing = [.. existing.OrderBy(item => PlacementPlanner.Kinds.IndexOf(item.Resource))];
        var placements = PlacementPlanner.Plan(existing, [.. wanted.SelectMany(one => one.Pods)], DateTimeOffset.UtcNow)
            .ToDictionary(pod => pod.Pod.Uid);
        return wanted.ConvertAll(one => new ObjectPlan(
            one.Key, one.StayingCount, one.Pods.ConvertAll(pod => placements[pod.Uid])));
    }

    private static IReadOnlyList<JsonObject> PodsOf(ResourceObject workload, IEnumerable<ResourceObject> nodes)
    {
        try
        {
            return WorkloadPods.Of(workload, nodes);
        }
        catch (ArgumentException tooMany)
        {
            throw new UserException($"{ObjectLabel.Of(workload)}: {tooMany.Message}");
        }
    }

    private static bool IsOf(ResourceObject pod, ResourceObject workload)
    {
        if (workload.Resource.Kind == Pod.Resource.Kind) return pod.Key == workload.Key;
        var labels = pod.As<Pod>().Metadata.Labels;
        var selector = workload.ToDocument().Object("spec", "selector");
        var wanted = selector?.Object("matchLabels") ?? selector;
        return pod.Namespace == workload.Namespace && !pod.As<Pod>().IsFinished && wanted is { Count: > 0 }
            && wanted.All(label => labels?.GetValueOrDefault(label.Key) == wanted.Text(label.Key));
    }

    private static async Task<bool> HasSameTemplateAsync(
        IResourceClient client, ResourceObject applied, CancellationToken cancellationToken)
    {
        if (await client.FindAsync(applied.Key, cancellationToken) is not { } current) return false;
        return applied.Resource.Kind == Pod.Resource.Kind || JsonNode.DeepEquals(
            WorkloadPods.TemplateOf(current.ToDocument()), WorkloadPods.TemplateOf(applied.ToDocument()));
    }

    /// <summary>Adds the claims that controllers would create from templates for new pods.</summary>
    private static async Task AddClaimsAsync(DryRun dryRun, ResourceObject workload, List<ResourceObject> pods,
        List<ResourceObject> existing, CancellationToken cancellationToken)
    {
        var resource = PersistentVolumeClaim.Resource;
        var templates = workload.ToDocument().Items("spec", "volumeClaimTemplates").ToList();
        var present = existing
            .Where(item => item.Resource.Kind == resource.Kind && item.Namespace == workload.Namespace)
            .Select(item => item.Name).ToHashSet();
        var admittedByVolume = new Dictionary<string, ResourceObject>();
        foreach (var pod in pods)
        {
            foreach (var volume in pod.As<Pod>().Spec.Volumes)
            {
                var template = volume.Ephemeral?.VolumeClaimTemplate is { } own ? JsonObject.Create(own)
                    : templates.Find(one => one.Text("metadata", "name") == volume.Name);
                if (template is null || volume.ClaimNameIn(pod.Name) is not { } name || !present.Add(name)) continue;

                // Admission fills in the default storage class.
                if (!admittedByVolume.TryGetValue(volume.Name, out var admitted))
                {
                    admittedByVolume[volume.Name] = admitted = await dryRun.CreateAsync(resource, pod.Namespace, new()
                    {
                        ["apiVersion"] = "v1",
                        ["kind"] = resource.Kind.Kind,
                        ["metadata"] = new JsonObject { ["name"] = name },
                        ["spec"] = template["spec"]?.DeepClone(),
                    }, cancellationToken);
                }

                var claim = admitted.ToDocument();
                var uid = $"{pod.Uid}/{name}";
                claim.Metadata()["name"] = name;
                claim.Metadata()["uid"] = uid;
                claim.Metadata()["ownerReferences"] =
                    new JsonArray(new JsonObject { ["kind"] = "Pod", ["uid"] = pod.Uid, ["controller"] = true });
                existing.Add(new(resource, pod.Namespace, name, uid, 1, Encoding.UTF8.GetBytes(claim.ToJsonString())));
            }
        }
    }

    /// <summary>Returns the pods after admission, with their priority and their namespace's defaults.</summary>
    private static async Task<IEnumerable<ResourceObject>> AdmitAsync(DryRun dryRun, ResourceObject workload,
        ImmutableArray<JsonObject> pods, CancellationToken cancellationToken)
    {
        if (pods.IsEmpty) return [];
        var isPod = workload.Resource.Kind == Pod.Resource.Kind;
        // The pods are identical except for node affinity and claim names, so admit only the first.
        var admitted = isPod ? workload
            : await dryRun.CreateAsync(Pod.Resource, workload.Namespace, pods[0], cancellationToken);
        return pods.Select(pod =>
        {
            var document = admitted.ToDocument();
            var name = pod.Metadata().Text("name");
            var uid = $"{workload.Resource.Kind}/{workload.Namespace}/{workload.Name}/{name}";
            document.Metadata()["name"] = name;
            document.Metadata()["uid"] = uid;
            if (pod.Object("spec", "affinity") is { } affinity) document["spec"]!["affinity"] = affinity.DeepClone();
            if (pod.At("spec", "volumes") is { } volumes) document["spec"]!["volumes"] = volumes.DeepClone();
            return new ResourceObject(Pod.Resource, workload.Namespace, name, uid, 1,
                Encoding.UTF8.GetBytes(document.ToJsonString()));
        });
    }
}
