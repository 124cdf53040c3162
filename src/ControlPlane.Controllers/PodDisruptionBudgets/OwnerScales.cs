using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Scaling;

namespace ControlPlane.Controllers.PodDisruptionBudgets;

/// <summary>The replica counts of the custom and aggregated objects that control a budget's pods.</summary>
/// <param name="Failure">Why one of the counts is unknown, or null.</param>
internal sealed record OwnerScales(IReadOnlyDictionary<string, int> ReplicasByUid, string? Failure = null)
{
    public static OwnerScales None { get; } = new(new Dictionary<string, int>());

    /// <summary>Returns the controllers that are not built in, if the budget depends on their replica counts.</summary>
    public static List<OwnerReference> NeededBy(PodDisruptionBudget budget, IEnumerable<Pod> pods)
    {
        if (budget.Spec.MaxUnavailable is null && budget.Spec.MinAvailable?.Text is null) return [];
        return [.. pods.Select(pod => pod.Metadata.ControllerRef).OfType<OwnerReference>()
            .DistinctBy(owner => owner.Uid).Where(owner => !ResourceFacts.HasGroup(KindOf(owner).Group))];
    }

    public static GroupVersionKind KindOf(OwnerReference owner) => GroupVersionKind.From(owner.ApiVersion, owner.Kind);

    public static async Task<OwnerScales> ReadAsync(IExtensionClient? client, string @namespace,
        IEnumerable<OwnerReference> owners, CancellationToken cancellationToken)
    {
        var replicas = new Dictionary<string, int>(StringComparer.Ordinal);
        foreach (var owner in owners)
        {
            try
            {
                var scale = await ExtensionScale.ReadAsync(
                    client, KindOf(owner), @namespace, owner.Name, cancellationToken);
                if (scale.Uid != owner.Uid) return new(replicas, $"{owner.Kind} {owner.Name} has been replaced");
                replicas[owner.Uid] = scale.Replicas;
            }
            catch (ApiException failure)
            {
                return new(replicas, failure.Message);
            }
        }

        return new(replicas);
    }

    /// <summary>Returns null if the pod's controller is not among these.</summary>
    public (string Uid, int Replicas)? OwnerOf(Pod pod) =>
        pod.Metadata.ControllerRef is { } owner && ReplicasByUid.TryGetValue(owner.Uid, out var replicas)
            ? (owner.Uid, replicas) : null;
}
