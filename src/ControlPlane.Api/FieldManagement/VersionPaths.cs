namespace ControlPlane.Api.FieldManagement;

/// <summary>
/// Translates field paths between the API versions of a kind, since each entry of <c>managedFields</c> uses the version
/// that its manager wrote. All versions of a custom kind have the same paths.
/// </summary>
internal static class VersionPaths
{
    private static readonly (string First, string Second)[] Events =
    [
        ("f:message", "f:note"), ("f:involvedObject", "f:regarding"), ("f:source", "f:deprecatedSource"),
        ("f:firstTimestamp", "f:deprecatedFirstTimestamp"), ("f:lastTimestamp", "f:deprecatedLastTimestamp"),
        ("f:count", "f:deprecatedCount"), ("f:reportingComponent", "f:reportingController"),
    ];

    // These are children of spec and status.
    private static readonly (string First, string Second)[] Autoscalers =
    [
        ("f:targetCPUUtilizationPercentage", "f:metrics"), ("f:currentCPUUtilizationPercentage", "f:currentMetrics"),
    ];

    public static FieldSet Translate(FieldSet fields, string from, string to) => (from, to) switch
    {
        ("v1", "events.k8s.io/v1") or ("events.k8s.io/v1", "v1") => Swap(fields, Events),
        ("autoscaling/v1", "autoscaling/v2") or ("autoscaling/v2", "autoscaling/v1") => fields.Select(
            fields.IsMember, Autoscalers, static (child, names) => Swap(child.Set, names)),
        _ => fields,
    };

    // Each name exists in only one of the two versions, so swapping translates in both directions.
    private static FieldSet Swap(FieldSet fields, (string First, string Second)[] names)
    {
        var children = new List<FieldSet.Child>();
        foreach (var (key, set) in fields.Children)
        {
            var (first, second) = Array.Find(names, pair => pair.First == key || pair.Second == key);
            children.Add(new(first == key ? second : first ?? key, set));
        }

        return FieldSet.Of(fields.IsMember, children);
    }
}
