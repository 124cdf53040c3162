using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;

namespace ControlPlane.Health.Objects;

/// <summary>A pod, or the template of a workload that has no pods.</summary>
internal sealed record LabeledPod(WorkItem Workload, Pod? Pod, IReadOnlyDictionary<string, string> Labels);

/// <summary>Finds the pods of one namespace that a Service selects, without comparing it with all of them.</summary>
internal sealed class SelectorIndex
{
    private readonly ILookup<(string, string), LabeledPod> _byLabel;

    private SelectorIndex(IEnumerable<LabeledPod> pods)
    {
        All = [.. pods];
        _byLabel = All.SelectMany(pod => pod.Labels, (pod, label) => (Pod: pod, Label: (label.Key, label.Value)))
            .ToLookup(entry => entry.Label, entry => entry.Pod);
    }

    public IReadOnlyList<LabeledPod> All { get; }

    public static SelectorIndex OfPods(IEnumerable<WorkItem> workloads) =>
        new(workloads.Where(workload => workload.Item.View is not CustomView).SelectMany(PodsOf));

    /// <summary>Creates a smaller index, in which one pod stands for all those of its workload.</summary>
    public static SelectorIndex OfSamples(IEnumerable<WorkItem> workloads) =>
        new(workloads.Where(workload => workload.Item.View is not CustomView).SelectMany(one => PodsOf(one).Take(1)));

    /// <summary>Returns the number of pods that <see cref="SelectedBy"/> would compare.</summary>
    public int CostOf(Service service) => CandidatesOf(service).Count();

    /// <param name="service">Must have a selector.</param>
    public List<LabeledPod> SelectedBy(Service service) =>
        [.. CandidatesOf(service).Where(pod => service.Selects(pod.Labels))];

    // The pods that have the selector's rarest label.
    private IEnumerable<LabeledPod> CandidatesOf(Service service) =>
        service.Spec.Selector!.Select(label => _byLabel[(label.Key, label.Value)]).MinBy(pods => pods.Count())!;

    private static IEnumerable<LabeledPod> PodsOf(WorkItem workload)
    {
        foreach (var item in workload.PodItems.Prepend(workload.Item))
        {
            if (item.Pod is { Metadata.Labels: { } labels } pod) yield return new(workload, pod, labels);
        }

        // It is scaled to zero, or its pods cannot be created.
        if (workload.PodItems.IsEmpty && TemplateOf(workload)?.Metadata.Labels is { } intended)
        {
            yield return new(workload, null, intended);
        }
    }

    private static PodTemplate? TemplateOf(WorkItem workload) => workload.Item.View switch
    {
        Deployment it => it.Spec.Template,
        StatefulSet it => it.Spec.Template,
        ReplicaSet it => it.Spec.Template,
        DaemonSet it => it.Spec.Template,
        Job it => it.Spec.Template,
        _ => null,
    };
}
