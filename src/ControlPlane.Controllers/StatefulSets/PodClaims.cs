using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.StatefulSets;

/// <summary>
/// Manages the per-pod claims of a StatefulSet, named <c>TEMPLATE-POD</c>. They outlive the pod, so its replacement
/// gets the same data.
/// </summary>
internal sealed class PodClaims(Plan plan, StatefulSet set, World world)
{
    // Pods times templates can be millions. The next sync creates the rest.
    private const int PerSyncMax = 1000;

    // Each claim copies the selector's labels, and a quota on pods counts neither. 500 claims with 100 bytes fit.
    private const int AddedBytesPerPodMax = 256 * 1024, ClaimOverheadBytes = 400;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly long _addedBytesPerPod = AddedBytesOf(set);
    private int _plannedCount;
    private bool _hasReportedSize;

    /// <summary>Adds a pod's claims to its spec, replacing volumes with the same names.</summary>
    public static void AddVolumes(StatefulSet set, string pod, JsonObject spec)
    {
        if (set.Spec.VolumeClaimTemplates.IsEmpty) return;
        var volumes = new JsonArray();
        var names = set.Spec.VolumeClaimTemplates.Select(NameIn).ToHashSet();
        foreach (var volume in spec.Items("volumes"))
        {
            if (!names.Contains(volume.Text("name"))) volumes.Add(volume.DeepClone());
        }

        foreach (var name in names)
        {
            volumes.Add((JsonNode)new JsonObject
            {
                ["name"] = name,
                ["persistentVolumeClaim"] = new JsonObject { ["claimName"] = $"{name}-{pod}" },
            });
        }

        spec["volumes"] = volumes;
    }

    /// <summary>Plans the creation of a pod's missing claims.</summary>
    /// <returns>
    /// False if the pod must wait, because an old claim with the same name is terminating, some are left to the next
    /// sync, or they are too large.
    /// </returns>
    public bool Ensure(string pod)
    {
        var isReady = true;
        foreach (var template in set.Spec.VolumeClaimTemplates)
        {
            if (_plannedCount == PerSyncMax)
            {
                plan.RequeueAfter(PollInterval);
                return false;
            }

            var name = $"{NameIn(template)}-{pod}";
            var claim = world.Get<PersistentVolumeClaim>(set.Metadata.Namespace, name);
            if (claim is null)
            {
                if (_addedBytesPerPod > AddedBytesPerPodMax)
                {
                    ReportSize();
                    return false;
                }

                _plannedCount++;
                plan.Create(PersistentVolumeClaim.Resource, () => BuildClaim(template, name), Plan.EventOnCreate(
                    set, "Normal", "SuccessfulCreate",
                    $"create Claim {name} Pod {pod} in StatefulSet {set.Metadata.Name} success"));
            }
            else if (claim.Metadata.IsBeingDeleted)
            {
                isReady = false;
                plan.RequeueAfter(PollInterval);
            }
        }

        return isReady;
    }

    /// <summary>
    /// Sets the owner references of a pod's claims according to the retention policy, so that they are garbage
    /// collected with the right object.
    /// </summary>
    /// <param name="isWanted">False if the set has been scaled down below this pod's ordinal.</param>
    public void SetOwners(Pod pod, bool isWanted)
    {
        foreach (var template in set.Spec.VolumeClaimTemplates)
        {
            var name = $"{NameIn(template)}-{pod.Metadata.Name}";
            if (world.Get<PersistentVolumeClaim>(set.Metadata.Namespace, name) is not { } claim) continue;
            var before = claim.Metadata.OwnerReferences ?? [];
            var after = before
                .Where(owner => owner.Uid != set.Metadata.Uid
                    && !(owner.Kind == Pod.Resource.Kind.Kind && owner.Name == pod.Metadata.Name))
                .ToList();
            if (OwnerOf(pod, isWanted) is { } wanted) after.Add(wanted);
            if (after.SequenceEqual(before)) continue;
            plan.Patch(claim, new JsonObject { ["metadata"] = new JsonObject { ["ownerReferences"] = Write(after) } });
        }
    }

    private static long AddedBytesOf(StatefulSet set)
    {
        if (set.Spec.VolumeClaimTemplates.IsEmpty) return 0;
        var labelBytes = set.Spec.Selector?.MatchLabels?.Sum(label => (long)label.Key.Length + label.Value.Length) ?? 0;
        return set.Spec.VolumeClaimTemplates.Length * (labelBytes + ClaimOverheadBytes);
    }

    private void ReportSize()
    {
        if (_hasReportedSize) return;
        _hasReportedSize = true;
        plan.Event(set, "Warning", "FailedCreate",
            $"the {set.Spec.VolumeClaimTemplates.Length} claims of a pod, each with the selector's labels, would add "
            + $"{_addedBytesPerPod} bytes to their templates, and at most {AddedBytesPerPodMax} are allowed; recreate "
            + "the StatefulSet with fewer volumeClaimTemplates or a shorter spec.selector");
    }

    private OwnerReference? OwnerOf(Pod pod, bool isWanted)
    {
        var policy = set.Spec.PersistentVolumeClaimRetentionPolicy;
        if (!isWanted && policy.WhenScaled == "Delete") return Reference(pod);
        return policy.WhenDeleted == "Delete" ? Reference(set) : null;
    }

    // Not a controller reference, because the owner does not recreate the claim.
    private static OwnerReference Reference<T>(T owner) where T : class, IResource<T> => new()
    {
        ApiVersion = T.Resource.Kind.ApiVersion,
        Kind = T.Resource.Kind.Kind,
        Name = owner.Metadata.Name,
        Uid = owner.Metadata.Uid,
    };

    private JsonObject BuildClaim(JsonElement template, string name)
    {
        var whole = JsonObject.Create(template)!;
        var labels = (JsonObject)(whole.Object("metadata", "labels") ?? []).DeepClone();
        foreach (var (key, value) in set.Spec.Selector?.MatchLabels ?? new Dictionary<string, string>())
        {
            labels[key] = value;
        }

        var metadata = new JsonObject { ["name"] = name, ["namespace"] = set.Metadata.Namespace, ["labels"] = labels };
        foreach (var field in (ReadOnlySpan<string>)["annotations", "finalizers"])
        {
            if (whole.At("metadata", field) is { } value) metadata[field] = value.DeepClone();
        }

        if (set.Spec.PersistentVolumeClaimRetentionPolicy.WhenDeleted == "Delete")
        {
            metadata["ownerReferences"] = Write([Reference(set)]);
        }

        return new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "PersistentVolumeClaim",
            ["metadata"] = metadata,
            ["spec"] = whole.Object("spec")?.DeepClone(),
        };
    }

    private static string NameIn(JsonElement template) =>
        template.TryGetProperty("metadata", out var metadata) && metadata.TryGetProperty("name", out var name)
            ? name.GetString() ?? "" : "";

    private static JsonArray Write(IEnumerable<OwnerReference> owners) =>
        new([.. owners.Select(owner => JsonSerializer.SerializeToNode(owner, KindJson.OwnerReference))]);
}
