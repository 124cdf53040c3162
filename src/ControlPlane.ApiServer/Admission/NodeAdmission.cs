using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Rules;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Allocates a unique pod CIDR to each node.</summary>
internal sealed class NodeAdmission : AdmissionPlugin
{
    private readonly Lock _gate = new();

    // Holds each node's range, widened to a block of this prefix length if it is smaller.
    private AllocationIndex<Ipv4Range>? _index;
    private int _prefixLength;

    public override bool Handles(in AdmissionTarget target) => target.Resource == Node.Resource && target.WritesObject;

    public override void Allocate(AdmissionRequest request)
    {
        if (Admit(request.Object!, request.OldObject, request.View, request.Warnings) is not { } isFree) return;
        request.Require(isFree);
        request.LockKey = "/nodes";
    }

    /// <summary>
    /// Sets <c>spec.podCIDR</c>. If no range is free it stays unset, and the node's pods use the host network.
    /// </summary>
    /// <param name="existing">The stored node, or null on create.</param>
    /// <param name="warnings">Receives a warning if no range is free.</param>
    /// <returns>
    /// The comparison that guarantees the range is still free at commit, or null if none was allocated.
    /// </returns>
    /// <exception cref="ApiException">422 for an invalid CIDR.</exception>
    private Compare? Admit(
        JsonObject node, JsonObject? existing, StoreView view, ICollection<string> warnings)
    {
        var given = node.Text("spec", "podCIDR") is { Length: > 0 } own ? own : existing.Text("spec", "podCIDR");
        var isNew = given.Length == 0;
        if (isNew)
        {
            // Only real nodes get a range. Tens of thousands of simulated nodes would exhaust the pool.
            if (node.Text("metadata", "annotations", Node.AgentAnnotation).Length == 0
                || node.Text("metadata", "labels", Node.SimulatedLabel) == "true") return null;
            if (FindFreeRange(node.Metadata().Text("name"), view) is not { } range)
            {
                warnings.Add(ClusterRanges.NoRangeMessage);
                return null;
            }

            given = range.ToString();
        }

        if (!NetworkRange.TryParse(given, out _))
        {
            var errors = new FieldErrors();
            errors.Invalid("spec.podCIDR", $"\"{given}\"",
                "must be a valid CIDR value, (e.g. 10.244.3.0/24)");
            throw ApiErrors.Invalid(Node.Resource.Kind, node.Metadata().Text("name"), errors);
        }

        var spec = node.ObjectOrNew("spec");
        spec["podCIDR"] = given;
        spec["podCIDRs"] = new JsonArray(given);
        return isNew ? _index!.UnchangedSince(view) : null;
    }

    private Ipv4Range? FindFreeRange(string name, StoreView view)
    {
        var cluster = StoredRanges.Of(view);
        var size = new Ipv4Range(0, cluster.NodePrefixLength).Count;
        lock (_gate)
        {
            if (_prefixLength != cluster.NodePrefixLength)
            {
                _index = null;
                _prefixLength = cluster.NodePrefixLength;
            }

            (_index ??= new(Node.Resource, RangesOf)).MoveTo(view);
            foreach (var pods in cluster.Pods)
            {
                var pool = new AddressPool(0, (int)(pods.Count / size), 0);
                if (pool.Allocate(name, block => IsTaken(pods.First + block * size)) is not { } free) continue;
                return new(pods.First + free * size, _prefixLength);
            }
        }

        return null;
    }

    // A manually assigned range can span several blocks.
    private bool IsTaken(long address)
    {
        for (var length = _prefixLength; length >= 0; length--)
        {
            if (_index!.CountOf(Around(address, length)) > 0) return true;
        }

        return false;
    }

    private Ipv4Range[] RangesOf(Store.Record node) => node.Value.Span.IndexOf("podCIDR"u8) >= 0
        && Ipv4Range.TryParse(JsonSearch.TextOf(JsonSearch.Find(node.Value.Span, "spec"u8, "podCIDR"u8))) is { } range
            ? [Around(range.First, Math.Min(range.PrefixLength, _prefixLength))] : [];

    private static Ipv4Range Around(long address, int prefixLength) =>
        new(address & -new Ipv4Range(0, prefixLength).Count, prefixLength);
}
