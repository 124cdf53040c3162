using System.Text;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Planning;
using ControlPlane.Terminals;

namespace ControlPlane.Commands;

/// <summary>The text of <c>controlplane explain-pending</c>. Pure.</summary>
internal static class PendingText
{
    private const int NamesMax = 3;

    /// <summary>Pods of one owner that wait for the same reason are told together, those that wait longest
    /// first.</summary>
    /// <param name="hasNamespace">The pods are of several namespaces.</param>
    /// <param name="cluster">The scheduler's objects, for advice on gangs. Null: none is given.</param>
    /// <returns>Empty if no pod waits.</returns>
    public static string Of(IEnumerable<Pod> pods, bool hasNamespace, DateTimeOffset now,
        IReadOnlyCollection<ResourceObject>? cluster = null)
    {
        var text = new StringBuilder();
        var waiting = cluster?.Where(item => item.Resource == Pod.Resource).Select(item => item.As<Pod>())
            .Where(IsWaiting).ToLookup(pod => (pod.Metadata.Namespace, Reason: ReasonOf(pod)));
        var advice = new Dictionary<(string?, string), string>();
        var groups = pods.Where(IsWaiting)
            .GroupBy(pod => (pod.Metadata.Namespace, Owner: OwnerOf(pod), Reason: ReasonOf(pod)))
            .OrderBy(group => group.Min(pod => pod.Metadata.CreationTimestamp))
            .ThenBy(group => group.First().Metadata.Name, StringComparer.Ordinal);
        foreach (var group in groups)
        {
            var names = group
                .Select(pod => hasNamespace ? $"{pod.Metadata.Namespace}/{pod.Metadata.Name}" : pod.Metadata.Name)
                .Order(StringComparer.Ordinal).ToList();
            var age = Durations.Age(now - group.Min(pod => pod.Metadata.CreationTimestamp));
            text.AppendLine(names.Count == 1
                ? $"{names[0]} has waited for {age}:"
                : $"{names.Count} pods of {group.Key.Owner} have waited for up to {age} "
                    + $"({string.Join(", ", names.Take(NamesMax))}{(names.Count > NamesMax ? ", ..." : "")}):");
            text.Append("  ").AppendLine(PrintableText.Of(group.Key.Reason));
            // The reason names the gang, so it identifies the gang's pods within a namespace.
            var gang = (group.Key.Namespace, group.Key.Reason);
            if (!GangAdvice.AppliesTo(gang.Reason) || waiting?.Contains(gang) != true) continue;
            if (!advice.ContainsKey(gang)) advice[gang] = GangAdvice.Of(cluster!, [.. waiting[gang]]);
            text.Append("  ").AppendLine(PrintableText.Of(advice[gang]));
        }

        return text.ToString();
    }

    /// <summary>The last line: about the waiting pods that were not asked for, or that there are none at all.</summary>
    /// <param name="others">Pods that are not shown. Null: the user may not list them.</param>
    /// <param name="scope">The pods that were asked for, such as <c>in namespace default</c>.</param>
    public static string Summary(bool hasShown, IEnumerable<Pod>? others, string scope)
    {
        var waiting = others?.Where(IsWaiting).ToList();
        var shown = hasShown ? "" : $"No pod {scope} waits for a node.\n";
        if (waiting is null) return shown;
        if (waiting.Count == 0) return hasShown ? "" : "Every pod has a node.\n";
        var namespaces = waiting.Select(pod => pod.Metadata.Namespace).Distinct()
            .Order(StringComparer.Ordinal).ToList();
        return $"{shown}{(waiting.Count == 1 ? "1 other pod waits" : $"{waiting.Count} other pods wait")} in "
            + $"{string.Join(", ", namespaces.Take(NamesMax))}{(namespaces.Count > NamesMax ? ", ..." : "")}; "
            + "see: controlplane explain-pending -A\n";
    }

    /// <summary>Whether <see cref="Of"/> has advice for the pod if it gets the cluster.</summary>
    public static bool WaitsForGang(Pod pod) => IsWaiting(pod) && GangAdvice.AppliesTo(ReasonOf(pod));

    private static bool IsWaiting(Pod pod) => !pod.IsBound && !pod.IsFinished;

    // Pods without an owner have nothing in common.
    private static string OwnerOf(Pod pod) =>
        pod.Metadata.ControllerRef is { } owner
            ? $"{owner.Kind} {owner.Name}" : $"pod {pod.Metadata.Name}";

    private static string ReasonOf(Pod pod)
    {
        if (!pod.Spec.SchedulingGates.IsEmpty)
        {
            var gates = string.Join(", ", pod.Spec.SchedulingGates.Select(gate => gate.Name));
            return $"It is held back until its scheduling gates are removed: {gates}.";
        }

        if (pod.Status.Conditions.Find("PodScheduled") is { Status: "False", Message: { Length: > 0 } message })
        {
            return message;
        }

        return pod.Spec.SchedulerName is { Length: > 0 } scheduler and not "default-scheduler"
            ? $"It waits for the scheduler \"{scheduler}\", which is not part of this server."
            : "The scheduler has not looked at it yet.";
    }
}
