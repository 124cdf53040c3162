using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Gives a node the addresses for its pods, to no other node the same.</summary>
internal static class NodeAdmission
{
    private static readonly byte[] Start = ObjectKeys.Prefix(Node.Resource, null);
    private static readonly byte[] End = ObjectKeys.EndOf(Start);

    /// <summary>Fills in <c>spec.podCIDR</c>. When all ranges are taken it stays away: the node's pods then use the
    /// network of their machine.</summary>
    /// <param name="existing">The stored node. Null: it is created.</param>
    /// <param name="warnings">Told when no range is free.</param>
    /// <returns>The condition under which the range is still free when the node is stored. Null: it takes no new
    /// one.</returns>
    /// <exception cref="ApiException">422 for a range that is none.</exception>
    public static Compare? Admit(
        JsonObject node, JsonObject? existing, StoreView view, ICollection<string> warnings)
    {
        var given = node.Text("spec", "podCIDR") is { Length: > 0 } own ? own : existing.Text("spec", "podCIDR");
        var isNew = given.Length == 0;
        if (isNew)
        {
            // Those that an agent runs pods on: simulated nodes come by the ten thousand.
            if (node.Text("metadata", "annotations", Node.AgentAnnotation).Length == 0
                || node.Text("metadata", "labels", Node.SimulatedLabel) == "true") return null;
            if (Choose(node.Metadata().Text("name"), view) is not { } range)
            {
                warnings.Add(ClusterRanges.ExhaustedMessage);
                return null;
            }

            given = range.ToString();
        }

        if (!IPNetwork.TryParse(given, out _))
        {
            var errors = new FieldErrors();
            errors.Invalid("spec.podCIDR", $"\"{given}\"",
                "must be the first address of a network and the bits that all of it have in common, as 10.244.3.0/24");
            throw ApiErrors.Invalid(Node.Resource.Kind, node.Metadata().Text("name"), errors);
        }

        var spec = node.ObjectOrNew("spec");
        spec["podCIDR"] = given;
        spec["podCIDRs"] = new JsonArray(given);
        return isNew ? new Compare.ModifiedRevision(Start, Comparison.Less, view.Revision.Next) { End = End } : null;
    }

    private static Ipv4Range? Choose(string name, StoreView view)
    {
        var cluster = StoredRanges.Of(view);
        var size = new Ipv4Range(0, cluster.NodePrefixLength).Count;
        var used = UsedRanges(view);
        foreach (var pods in cluster.Pods)
        {
            // A range that was set by hand may cover several parts.
            var taken = new HashSet<long>();
            foreach (var range in used.Where(pods.Overlaps))
            {
                var end = Math.Min(range.First + range.Count - pods.First, pods.Count);
                var first = Math.Max(0, range.First - pods.First) / size;
                for (var part = first; part * size < end; part++) taken.Add(part);
            }

            if (new AddressPool(0, (int)(pods.Count / size), 0).Choose(name, taken) is { } free)
            {
                return new(pods.First + free * size, cluster.NodePrefixLength);
            }
        }

        return null;
    }

    // Without parsing the nodes: the write starts over if any of thousands changes meanwhile.
    private static List<Ipv4Range> UsedRanges(StoreView view)
    {
        var used = new List<Ipv4Range>();
        foreach (var record in view.Range(Start, End))
        {
            var json = record.Value.Span;
            if (json.IndexOf("podCIDR"u8) < 0) continue;
            var text = JsonSearch.TextOf(JsonSearch.Find(json, "spec"u8, "podCIDR"u8));
            if (Ipv4Range.TryParse(text) is { } range) used.Add(range);
        }

        return used;
    }
}
