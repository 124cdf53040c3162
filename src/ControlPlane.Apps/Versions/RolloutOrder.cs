using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>Decides whether the old and the new pods of a process may overlap (ADR 170). Pure.</summary>
internal static class RolloutOrder
{
    /// <summary>
    /// The Deployment annotation that makes a release scale it to zero first. The strategy Recreate would do the same,
    /// but its pods are not replaced quickly when their node is lost.
    /// </summary>
    public const string StopFirstAnnotation = "controlplane.dev/stop-first";

    // Records that a deploy has chosen Recreate, so that a user's later choice stays.
    private const string RecreateAnnotation = "controlplane.dev/recreate-for-volume";

    // Records that adopted defaults have added stop-first. Reverting a failed release restores only the template, so
    // the next release needs this to tell that annotation from a user's.
    private const string ByDefaultsAnnotation = "controlplane.dev/stop-first-by-defaults";

    /// <summary>Old pods stop only after new ones are ready, so a version that fails costs no capacity.</summary>
    public static JsonNode Overlapping() =>
        JsonNode.Parse("""{"rollingUpdate": {"maxUnavailable": 0, "maxSurge": "100%"}}""")!;

    public static bool StopsFirst(JsonObject deployment) =>
        deployment.Text("metadata", "annotations", StopFirstAnnotation) == "true"
        && deployment.Text("spec", "strategy", "type") != "Recreate";

    /// <summary>Makes an existing worker follow a change of its app's defaults.</summary>
    public static void UpdateStopFirst(JsonObject annotations, AppDefaults before, AppDefaults after)
    {
        if (!after.StopsWorkersFirst)
        {
            var wasAdded = annotations.Remove(ByDefaultsAnnotation);
            if (wasAdded || before.StopsWorkersFirst) annotations.Remove(StopFirstAnnotation);
        }
        else if (!before.StopsWorkersFirst && !annotations.ContainsKey(StopFirstAnnotation))
        {
            annotations[StopFirstAnnotation] = "true";
            annotations[ByDefaultsAnnotation] = "true";
        }
    }

    /// <summary>Uses Recreate while the process has a volume, unless a user has edited the strategy.</summary>
    public static void SetStrategy(JsonObject deployment, bool hasVolume)
    {
        var annotations = deployment.Metadata().ObjectOrNew("annotations");
        var spec = deployment.ObjectOrNew("spec");
        if (hasVolume == annotations.ContainsKey(RecreateAnnotation)) return;
        if (!hasVolume)
        {
            annotations.Remove(RecreateAnnotation);
            if (spec.Text("strategy", "type") == "Recreate") spec["strategy"] = Overlapping();
        }
        else if (JsonNode.DeepEquals(spec.At("strategy", "rollingUpdate"), Overlapping()["rollingUpdate"]))
        {
            annotations[RecreateAnnotation] = "true";
            spec["strategy"] = new JsonObject { ["type"] = "Recreate" };
        }
    }
}
