using System.Collections.Immutable;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>
/// Finds the workloads that work now, but whose next pod cannot start, because a ConfigMap, a Secret or a key that it
/// requires is gone.
/// </summary>
internal static class ConfigProblems
{
    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        foreach (var workload in cluster.Workloads)
        {
            if (workload.Item.Metadata.IsBeingDeleted || NextPodOf(workload.Item.View) is not { } spec) continue;
            var key = workload.Item.Key;
            var causes = RequiredBy(spec).Select(reference => CauseOf(cluster, key.Namespace, reference));
            if (causes.FirstOrDefault(cause => cause is not null) is not { } reason) continue;
            yield return new ClusterProblem(key, ProblemRank.Warning, "cannot start new pods", reason, null,
                NextSteps.Describe(key), workload.Item.Metadata.CreationTimestamp)
            {
                IsStartUnknown = true,
            };
        }
    }

    // A workload without a ready pod shows the cause in its pods, or is stopped.
    private static PodSpec? NextPodOf(IResource view) => view switch
    {
        Deployment { Status.ReadyReplicas: > 0 } it => it.Spec.Template.Spec,
        StatefulSet { Status.ReadyReplicas: > 0 } it => it.Spec.Template.Spec,
        DaemonSet { Status.NumberReady: > 0 } it => it.Spec.Template.Spec,
        CronJob { Spec.Suspend: not true } it => it.Spec.JobTemplate.Spec.Template.Spec,
        _ => null,
    };

    private static string? CauseOf(ClusterSnapshot cluster, string? @namespace, Reference reference)
    {
        var config = new ResourceKey(reference.Kind, @namespace, reference.Name ?? "");
        var isGone = cluster.Configs.Lacks(config);
        var lacksKey = reference.Key is { } key && cluster.Configs.Lacks(config, key);
        if (!isGone && !lacksKey) return null;
        if (!cluster.May(new ViewerPermission("list", config.Resource, @namespace))) return null;
        var subject = $"{config.Resource.Kind.Kind} {config.Name}";
        return isGone ? $"{subject} is missing." : $"{subject} has no key {reference.Key}.";
    }

    private static IEnumerable<Reference> RequiredBy(PodSpec spec)
    {
        var ofContainers = spec.InitContainers.Concat(spec.Containers).SelectMany(ReferencesOf);
        return ofContainers.Concat(spec.Volumes.SelectMany(ReferencesOf)).Where(one => one.IsOptional != true);
    }

    private static IEnumerable<Reference> ReferencesOf(Container container)
    {
        foreach (var source in container.EnvFrom)
        {
            if (source.ConfigMapRef is { } map) yield return new(ConfigMap.Resource, map.Name, null, map.Optional);
            if (source.SecretRef is { } secret) yield return new(Secret.Resource, secret.Name, null, secret.Optional);
        }

        foreach (var source in container.Env.Select(variable => variable.ValueFrom))
        {
            var kind = source?.SecretKeyRef is null ? ConfigMap.Resource : Secret.Resource;
            var selected = source?.SecretKeyRef ?? source?.ConfigMapKeyRef;
            if (selected is not null) yield return new(kind, selected.Name, selected.Key, selected.Optional);
        }
    }

    private static IEnumerable<Reference> ReferencesOf(Volume volume)
    {
        var projections = volume.Projected?.Sources ?? [];
        var maps = projections.Select(one => one.ConfigMap).Append(volume.ConfigMap).OfType<ConfigMapSource>()
            .SelectMany(map => FilesOf(ConfigMap.Resource, map.Name, map.Items, map.Optional));
        var projected = projections.Select(one => one.Secret).OfType<SecretProjection>()
            .SelectMany(one => FilesOf(Secret.Resource, one.Name, one.Items, one.Optional));
        var whole = volume.Secret is { } secret
            ? FilesOf(Secret.Resource, secret.SecretName, secret.Items, secret.Optional)
            : [];
        return maps.Concat(projected).Concat(whole);
    }

    private static IEnumerable<Reference> FilesOf(
        ResourceDescriptor kind, string? name, ImmutableArray<KeyToPath> files, bool? isOptional) =>
        files.Select(file => (string?)file.Key).DefaultIfEmpty()
            .Select(key => new Reference(kind, name, key, isOptional));

    /// <param name="Key">Null if any keys will do.</param>
    private sealed record Reference(ResourceDescriptor Kind, string? Name, string? Key, bool? IsOptional);
}
