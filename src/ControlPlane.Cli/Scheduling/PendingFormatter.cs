using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Planning;

namespace ControlPlane.Cli.Scheduling;

/// <summary>Formats the output of <c>controlplane explain-pending</c>. Pure.</summary>
internal static class PendingFormatter
{
    private const int NamesMax = 3;

    /// <summary>Groups pending pods by owner and reason, longest pending first.</summary>
    /// <param name="hasNamespace">Whether the pods are from several namespaces.</param>
    /// <param name="cluster">The scheduler's input objects, for advice on gangs. Null omits the advice.</param>
    /// <returns>Lines, which are not escaped. None if no pod is pending.</returns>
    public static List<string> Of(IEnumerable<Pod> pods, bool hasNamespace, DateTimeOffset now,
        IReadOnlyCollection<ResourceObject>? cluster = null)
    {
        var lines = new List<string>();
        var adviceOf = GangAdviceIn(cluster);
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
            lines.Add(names.Count == 1
                ? $"{names[0]} has been pending for {age}:"
                : $"{names.Count} pods of {group.Key.Owner} have been pending for up to {age} "
                    + $"({string.Join(", ", names.Take(NamesMax))}{(names.Count > NamesMax ? ", ..." : "")}):");
            lines.Add($"  {group.Key.Reason}");
            if (adviceOf(group.First()) is { } advice) lines.Add($"  {advice}");
        }

        return lines;
    }

    /// <summary>Returns the same facts for scripts, with one entry for each pod, longest pending first.</summary>
    /// <inheritdoc cref="Of"/>
    public static JsonObject ToJson(IEnumerable<Pod> pods, IReadOnlyCollection<ResourceObject>? cluster)
    {
        var adviceOf = GangAdviceIn(cluster);
        JsonNode[] entries = [.. pods.Where(IsWaiting).OrderBy(pod => pod.Metadata.CreationTimestamp)
            .Select(pod => new JsonObject
            {
                ["namespace"] = pod.Metadata.Namespace,
                ["name"] = pod.Metadata.Name,
                ["owner"] = pod.Metadata.ControllerRef is { } owner ? $"{owner.Kind}/{owner.Name}" : null,
                ["since"] = Timestamps.Format(pod.Metadata.CreationTimestamp),
                ["reason"] = $"{ReasonOf(pod)} {adviceOf(pod)}".TrimEnd(),
            })];
        return new() { ["pods"] = new JsonArray(entries) };
    }

    /// <summary>
    /// Returns the last lines, which mention pending pods outside the selection or state that there are none.
    /// </summary>
    /// <param name="others">The pods that are not shown, or null if the user may not list them.</param>
    /// <param name="scope">A description of the selection, such as <c>in namespace default</c>.</param>
    public static string[] Summary(bool hasShown, IEnumerable<Pod>? others, string scope)
    {
        var waiting = others?.Where(IsWaiting).ToList();
        string[] shown = hasShown ? [] : [$"No pod {scope} is unscheduled."];
        if (waiting is null) return shown;
        if (waiting.Count == 0) return hasShown ? [] : ["All pods are scheduled."];
        var namespaces = waiting.Select(pod => pod.Metadata.Namespace).Distinct()
            .Order(StringComparer.Ordinal).ToList();
        var pods = waiting.Count == 1 ? "1 other pod is" : $"{waiting.Count} other pods are";
        var listed = string.Join(", ", namespaces.Take(NamesMax)) + (namespaces.Count > NamesMax ? ", ..." : "");
        return [.. shown, $"{pods} pending in {listed}; see: controlplane explain-pending -A"];
    }

    /// <summary>
    /// Returns whether <see cref="Of"/> can give gang advice for the pod if it is passed the cluster's objects.
    /// </summary>
    public static bool WaitsForGang(Pod pod) => IsWaiting(pod) && GangAdvice.AppliesTo(pod);

    // The function computes the advice once for each gang, and returns null for other pods.
    private static Func<Pod, string?> GangAdviceIn(IReadOnlyCollection<ResourceObject>? cluster)
    {
        // The reason names the gang, so it identifies the gang's pods within a namespace.
        var waiting = cluster?.Where(item => item.Resource == Pod.Resource).Select(item => item.As<Pod>())
            .Where(IsWaiting).ToLookup(pod => (pod.Metadata.Namespace, Reason: ReasonOf(pod)));
        var advice = new Dictionary<(string?, string), string>();
        return pod =>
        {
            var gang = (pod.Metadata.Namespace, Reason: ReasonOf(pod));
            if (!GangAdvice.AppliesTo(pod) || waiting?.Contains(gang) != true) return null;
            return advice.GetValueOrDefault(gang) ?? (advice[gang] = GangAdvice.Of(cluster!, [.. waiting[gang]]));
        };
    }

    private static bool IsWaiting(Pod pod) => !pod.IsBound && !pod.IsFinished;

    // Pods without an owner are not grouped.
    private static string OwnerOf(Pod pod) =>
        pod.Metadata.ControllerRef is { } owner
            ? $"{owner.Kind} {owner.Name}" : $"pod {pod.Metadata.Name}";

    private static string ReasonOf(Pod pod)
    {
        // The controller of the start order puts what the pod waits for into the condition.
        if (pod.Spec.SchedulingGates is not ([] or [{ Name: StartOrder.Gate }]))
        {
            var gates = string.Join(", ", pod.Spec.SchedulingGates.Select(gate => gate.Name));
            return $"It is blocked until its scheduling gates are removed: {gates}.";
        }

        if (pod.Status.Conditions.Find("PodScheduled") is { Status: "False", Message: { Length: > 0 } message })
        {
            return message;
        }

        return pod.Spec.SchedulerName is { Length: > 0 } scheduler and not "default-scheduler"
            ? $"It uses the scheduler \"{scheduler}\", which is not part of this server."
            : "The scheduler has not processed it yet.";
    }
}
