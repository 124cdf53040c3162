using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ServiceCidrs;

internal sealed class IpAddressRules()
    : StoredKindRules("cluster IPs are recorded in Services, so an IPAddress does not reserve its address")
{
    public override bool IsDeletionAnsweredWithObject => false;

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var parent = document.At("spec", "parentRef");
        var resource = parent.TryGetText(out var group, "group")
            ? $"{parent.Text("resource")}.{group}"
            : parent.Text("resource");
        string[] parts = [resource.ToLowerInvariant(), parent.Text("namespace"), parent.Text("name")];
        return [Cell.Name(document), string.Join('/', parts.Where(part => part.Length > 0))];
    }

    internal override void Check(ObjectCheck document)
    {
        document.ChildOrEmpty("metadata").Syntax("name", name => ValueSyntax.IpAddress(name)
            ?? (NetworkAddress.TryParse(name, out var address) && address.ToText() != name
                ? $"must be in canonical form (\"{address.ToText()}\")"
                : null));
        var spec = document.ChildOrEmpty("spec");
        if (!spec.Require("parentRef")) return;
        var parent = spec.ChildOrEmpty("parentRef");
        parent.Syntax("group", ObjectNames.Dns1123SubdomainProblem);
        foreach (var field in (ReadOnlySpan<string>)["resource", "namespace", "name"])
        {
            parent.Syntax(field, ObjectNames.PathSegmentProblem);
        }
    }

    protected override void CheckUpdate(ObjectCheck updated, JsonObject existing) =>
        updated.ChildOrEmpty("spec").Immutable(existing["spec"], "parentRef");
}
