using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Jobs;

/// <summary>The nodes on which a Job of <c>job run</c> starts no task for now. A function of its pods.</summary>
internal static class AvoidedNodes
{
    /// <summary>On a pod: the nodes that its affinity excludes, with commas.</summary>
    public const string Annotation = "controlplane.dev/avoided-nodes";

    /// <summary>After this time, a node that had no space for results is tried again.</summary>
    public static readonly TimeSpan FullFor = TimeSpan.FromSeconds(30);

    private const int FailuresMax = 3;

    private static readonly TimeSpan QuickFailure = TimeSpan.FromMinutes(1);

    // The node that works may be gone by then, and the Job must not wait for it forever.
    private static readonly TimeSpan EvidenceLifetime = TimeSpan.FromMinutes(30);

    /// <summary>Returns the value of <see cref="Annotation"/> for new pods.</summary>
    public static string Of(IReadOnlyList<Pod> pods, DateTimeOffset now)
    {
        var full = pods.Where(pod => pod.Status.Reason == JobMarkers.NoSpaceReason && !HasExpired(pod, now));
        var nodes = full.Select(pod => pod.Spec.NodeName!).Union(Failing(pods, now));
        return string.Join(',', nodes.Order(StringComparer.Ordinal));
    }

    /// <summary>Returns whether a pod that a node has rejected no longer says anything about that node.</summary>
    public static bool HasExpired(Pod pod, DateTimeOffset now) =>
        pod.Status.Reason is JobMarkers.NoSpaceReason or JobMarkers.NoFilesReason
        && now - JobBackoff.FinishedAt(pod) >= FullFor;

    public static void AddTo(JsonObject pod, string nodes)
    {
        if (nodes.Length == 0) return;
        pod.Metadata().ObjectOrNew("annotations")[Annotation] = nodes;
        var required = pod.ObjectOrNew("spec").ObjectOrNew("affinity").ObjectOrNew("nodeAffinity")
            .ObjectOrNew("requiredDuringSchedulingIgnoredDuringExecution");
        required["nodeSelectorTerms"] ??= new JsonArray(new JsonObject());
        foreach (var term in required.Items("nodeSelectorTerms"))
        {
            // A field selector takes one value.
            var fields = (term["matchFields"] ??= new JsonArray()).AsArray();
            foreach (var node in nodes.Split(','))
            {
                var rule = new JsonObject { ["key"] = "metadata.name", ["operator"] = "NotIn" };
                rule.SetTexts("values", [node]);
                fields.Add((JsonNode)rule);
            }
        }
    }

    // Those where the last runs on one GPU failed quickly, while another node, which is not avoided, does better.
    private static List<string> Failing(IReadOnlyList<Pod> pods, DateTimeOffset now)
    {
        var ended = pods.Where(pod => pod.IsFinished && EndOf(pod) is not null && !IsDisrupted(pod));
        var streaks = ended.GroupBy(pod => (Node: pod.Spec.NodeName!, Gpus: JobMarkers.GpusOf(pod)))
            .Select(runs => (runs.Key.Node, Last: runs.OrderBy(JobBackoff.FinishedAt).TakeLast(FailuresMax).ToList()))
            .Where(streak => streak.Last.Count == FailuresMax && streak.Last.TrueForAll(HasFailedQuickly)).ToList();
        if (streaks.Count == 0) return [];
        var nodes = streaks.Select(streak => streak.Node).Distinct().ToList();
        var longest = streaks.SelectMany(streak => streak.Last).Max(DurationOf);
        return pods.Any(pod => !nodes.Contains(pod.Spec.NodeName!) && Works(pod)) ? nodes : [];

        bool Works(Pod pod)
        {
            if (pod.Status.Phase == PodPhase.Succeeded) return now - JobBackoff.FinishedAt(pod) < EvidenceLifetime;
            var since = pod.Status.ContainerStatuses.FirstOrDefault()?.State.Running?.StartedAt;
            return pod.IsAlive && pod.IsReady && now - since > longest + TimeSpan.FromSeconds(1);
        }
    }

    private static bool IsDisrupted(Pod pod) => pod.Status.Conditions.IsTrue("DisruptionTarget");

    private static bool HasFailedQuickly(Pod pod) =>
        pod.Status.Phase == PodPhase.Failed && DurationOf(pod) < QuickFailure;

    private static TimeSpan? DurationOf(Pod pod) =>
        EndOf(pod) - pod.Status.ContainerStatuses[0].State.Terminated!.StartedAt;

    private static DateTimeOffset? EndOf(Pod pod) =>
        pod.Status.ContainerStatuses.FirstOrDefault()?.State.Terminated?.FinishedAt;
}
