using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ServiceCidrs;

internal sealed class ServiceCidrRules()
    : StoredKindRules("spec.cidrs: no cluster IPs are allocated from an IPv6 range", hasStatus: true)
{
    public override bool IsDeletionAnsweredWithObject => false;

    public override void Warn(JsonObject document, ICollection<string> warnings)
    {
        if (document.Texts("spec", "cidrs").Any(cidr => cidr.Contains(':'))) base.Warn(document, warnings);
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), string.Join(',', document.Texts("spec", "cidrs")), Cell.Age(document, now)];

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        spec.RequireSyntax("cidrs", text => ValueSyntax.Cidr(text)
            ?? (NetworkRange.TryParse(text, out var range) && range != range.Masked()
                ? "must not have bits set beyond the prefix length"
                : null));
        var cidrs = spec.Value.Texts("cidrs");
        if (cidrs.DistinctBy(cidr => cidr.Contains(':')).Count() == cidrs.Count) return;
        spec.Invalid("cidrs", "may specify no more than one CIDR for each IP family");
    }

    // A range of the other IP family may be appended.
    protected override void CheckUpdate(ObjectCheck updated, JsonObject existing)
    {
        var before = existing.Texts("spec", "cidrs");
        if (updated.Value.Texts("spec", "cidrs").Take(before.Count).SequenceEqual(before)) return;
        updated.ChildOrEmpty("spec").Invalid("cidrs", "field is immutable");
    }
}
