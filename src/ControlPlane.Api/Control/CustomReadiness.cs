using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Control;

internal enum CustomState
{
    Ready,
    Unready,

    /// <summary>Its reconciler throws, or its writes are rejected. The status is then out of date.</summary>
    Failing,

    /// <summary>Its controller has not seen this generation.</summary>
    Unobserved,

    /// <summary>It is reconciled, or has a status, but nothing says whether it is ready.</summary>
    Undetermined,

    /// <summary>No controller has written to it, and perhaps none ever will.</summary>
    Unreported,
}

/// <summary>Whether a custom object works, for <c>apply --wait</c> and the health rules.</summary>
/// <param name="Cause">Empty if its controller gives none.</param>
/// <param name="Since">When this state began, or null if that is not recorded.</param>
internal sealed record CustomReadiness(CustomState State, string Cause = "", DateTimeOffset? Since = null)
{
    public static CustomReadiness Of(JsonObject document)
    {
        var generation = document.Number("metadata", "generation") ?? 0;
        var outcomes = ReconcileOutcome.AllIn(document).ToList();
        var current = outcomes.FindAll(outcome => outcome.Generation == generation);
        if (current.Find(outcome => outcome.Error is not null) is { } failure)
        {
            return new(CustomState.Failing, failure.Error!, failure.Since);
        }

        var condition = document.Items("status", "conditions").FirstOrDefault(one => one.Text("type") == "Ready");
        var observed = condition.Number("observedGeneration") ?? document.Number("status", "observedGeneration");
        var isBehind = current.Count == 0 && (outcomes.Count > 0 || observed < generation);
        if (isBehind) return new(CustomState.Unobserved, Since: LastEditOf(document));
        if (condition is not null) return OfCondition(condition);
        return document.Flag("status", "ready") switch
        {
            true => new(CustomState.Ready),
            false => new(CustomState.Unready, Since: current.Max(outcome => (DateTimeOffset?)outcome.Since)),
            null when current.Count > 0 || document.Count("status") > 0 => new(CustomState.Undetermined),
            null => new(CustomState.Unreported),
        };
    }

    private static CustomReadiness OfCondition(JsonObject condition)
    {
        if (condition.Text("status") == "True") return new(CustomState.Ready);
        var cause = condition.Text("message") is { Length: > 0 } message ? message : condition.Text("reason");
        return new(CustomState.Unready, cause, TimeIn(condition, "lastTransitionTime"));
    }

    private static DateTimeOffset? LastEditOf(JsonObject document) => document.Items("metadata", "managedFields")
        .Where(entry => entry.Text("subresource").Length == 0).Max(entry => TimeIn(entry, "time"));

    private static DateTimeOffset? TimeIn(JsonObject fields, string name) =>
        Timestamps.TryParse(fields.Text(name), out var time) ? time : null;
}
