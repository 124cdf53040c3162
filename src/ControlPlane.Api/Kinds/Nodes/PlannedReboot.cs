using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>The mark of a node whose host is about to reboot. Its agent removes it after the boot (ADR 251).</summary>
internal static class PlannedReboot
{
    /// <summary>The ID of the boot that is to end.</summary>
    public const string Annotation = "controlplane.dev/reboot-from";

    /// <summary>"true" if the node was cordoned for the reboot, and not by an operator.</summary>
    public const string CordonAnnotation = "controlplane.dev/reboot-cordon";

    /// <summary>When the agent last removed the mark.</summary>
    public const string ReturnAnnotation = "controlplane.dev/rebooted-at";

    /// <summary>How long a planned absence is not posted.</summary>
    public static readonly TimeSpan QuietTime = TimeSpan.FromMinutes(10);

    // The host's server and pods are ready later than its node.
    private static readonly TimeSpan StartTime = TimeSpan.FromMinutes(2);

    public static bool IsSet(Node node) => Read(node, Annotation) is not null;

    /// <summary>Returns whether a marked node is ready again, after a boot.</summary>
    public static bool HasReturned(Node node) =>
        node.IsReady && Read(node, Annotation) is { } boot && boot != BootOf(node);

    /// <summary>Returns whether the node is marked, or has only just returned.</summary>
    public static bool IsUnderWay(Node node, DateTimeOffset now) => IsSet(node)
        || (DateTimeOffset.TryParse(Read(node, ReturnAnnotation), CultureInfo.InvariantCulture, out var returned)
            && (now - returned).Duration() < StartTime);

    /// <summary>Returns a merge patch that marks and cordons the node, unless that has changed meanwhile.</summary>
    public static JsonObject MarkPatch(Node node)
    {
        var isOwnCordon = !node.Spec.Unschedulable || HasOwnCordon(node);
        var patch = PatchOf(node, BootOf(node), isOwnCordon ? "true" : null);
        patch.ObjectOrNew("spec")["unschedulable"] = true;
        return patch;
    }

    /// <summary>Returns a merge patch that undoes <see cref="MarkPatch"/>. An operator's cordon stays.</summary>
    /// <param name="returnedAt">Null if the reboot is canceled.</param>
    public static JsonObject UnmarkPatch(Node node, DateTimeOffset? returnedAt)
    {
        var patch = PatchOf(node, null, null);
        if (HasOwnCordon(node)) patch.ObjectOrNew("spec")["unschedulable"] = null;
        if (returnedAt is { } time) patch.Metadata()["annotations"]![ReturnAnnotation] = Timestamps.Format(time);
        return patch;
    }

    private static JsonObject PatchOf(Node node, string? boot, string? cordon) => new()
    {
        ["metadata"] = new JsonObject
        {
            ["resourceVersion"] = node.Metadata.ResourceVersion,
            ["annotations"] = new JsonObject { [Annotation] = boot, [CordonAnnotation] = cordon },
        },
    };

    private static bool HasOwnCordon(Node node) => IsSet(node) && Read(node, CordonAnnotation) == "true";

    private static string BootOf(Node node) => node.Status.NodeInfo?.BootID ?? "";

    private static string? Read(Node node, string name) => node.Metadata.Annotations?.GetValueOrDefault(name);
}
