using System.Text.Json.Nodes;

namespace ControlPlane.Apps.Versions;

/// <summary>Decides whether the old and the new pods of a process may overlap (ADR 170). Pure.</summary>
internal static class RolloutOrder
{
    // Records that a deploy has chosen the strategy for a volume, so that a user's later choice stays.
    private const string RecreateAnnotation = "controlplane.dev/recreate-for-volume";

    /// <summary>Old pods stop only after new ones are ready, so a version that fails costs no capacity.</summary>
    public static JsonNode Overlapping() =>
        JsonNode.Parse("""{"rollingUpdate": {"maxUnavailable": 0, "maxSurge": "100%"}}""")!;

    /// <summary>Chooses the strategy for the process's volumes, unless a user has edited it.</summary>
    public static void SetStrategy(JsonObject deployment, VolumeUse use)
    {
        var annotations = deployment.Metadata().ObjectOrNew("annotations");
        var spec = deployment.ObjectOrNew("spec");
        var isGenerated = annotations.ContainsKey(RecreateAnnotation)
            ? spec.Text("strategy", "type") == "Recreate" || Has(Sharing())
            : Has(Overlapping());
        if (use == VolumeUse.None)
        {
            if (annotations.Remove(RecreateAnnotation) && isGenerated) spec["strategy"] = Overlapping();
        }
        else if (isGenerated)
        {
            annotations[RecreateAnnotation] = "true";
            spec["strategy"] = use == VolumeUse.Shared ? Sharing() : new JsonObject { ["type"] = "Recreate" };
        }

        bool Has(JsonNode other) => JsonNode.DeepEquals(spec.At("strategy", "rollingUpdate"), other["rollingUpdate"]);
    }

    // A local volume ties the new pods to one node, which may have room only once an old pod has left.
    private static JsonNode Sharing() =>
        JsonNode.Parse("""{"rollingUpdate": {"maxUnavailable": 1, "maxSurge": "100%"}}""")!;
}

/// <summary>Whether the old and the new pods of a process may mount its volumes at the same time.</summary>
internal enum VolumeUse
{
    None,
    Exclusive,
    Shared,
}
