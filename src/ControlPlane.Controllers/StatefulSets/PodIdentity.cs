using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.ControllerRevisions;

namespace ControlPlane.Controllers.StatefulSets;

/// <summary>The stable identity of a StatefulSet pod: its ordinal, name and hostname.</summary>
internal readonly struct PodIdentity(StatefulSet set)
{
    private readonly string _prefix = set.Metadata.Name + "-";

    /// <summary>The first desired ordinal.</summary>
    public long First => set.Spec.Ordinals?.Start ?? 0;

    /// <summary>The exclusive upper bound of the desired ordinals.</summary>
    public long End => First + (set.Spec.Replicas ?? 1);

    public string NameOf(long ordinal) => _prefix + ordinal.ToString(CultureInfo.InvariantCulture);

    /// <summary>Parses the ordinal from a pod's name. Returns null if the name does not belong to this set.</summary>
    public long? OrdinalOf(Pod pod)
    {
        var name = pod.Metadata.Name;
        if (!name.StartsWith(_prefix, StringComparison.Ordinal)) return null;
        var digits = name.AsSpan(_prefix.Length);
        // Reject leading zeros: "01" and "1" are different names.
        if (digits.Length > 1 && digits[0] == '0') return null;
        return uint.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var ordinal) ? ordinal : null;
    }

    /// <summary>Returns the name of the pod's ControllerRevision, or an empty string.</summary>
    public static string RevisionOf(Pod pod) => pod.Metadata.Labels?.GetValueOrDefault(TemplateHistory.HashLabel) ?? "";

    public JsonObject BuildPod(long ordinal, PodTemplate template, string revision)
    {
        var name = NameOf(ordinal);
        var pod = template.ToPodDocument(set.Metadata.Namespace!, name, OwnerReference.To(set));
        var labels = pod.Metadata().ObjectOrNew("labels");
        labels["apps.kubernetes.io/pod-index"] = ordinal.ToString(CultureInfo.InvariantCulture);
        labels[TemplateHistory.HashLabel] = revision;
        labels["statefulset.kubernetes.io/pod-name"] = name;
        var spec = pod.ObjectOrNew("spec");
        spec["hostname"] = name;
        if (set.Spec.ServiceName is { Length: > 0 } subdomain) spec["subdomain"] = subdomain;
        PodClaims.AddVolumes(set, name, spec);
        return pod;
    }
}
