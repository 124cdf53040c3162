using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Frameworks;

internal sealed class OfferRules() : KindRules(hasStatus: true)
{
    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.Text("spec", "framework"),
        document.Text("spec", "nodeName"),
        Cell.OrNone(document.Text("spec", "resources", "cpu")),
        Cell.OrNone(document.Text("spec", "resources", "memory")),
        Cell.OrNone(document.Text("spec", "resources", "pods")),
        Cell.OrNone(string.Join(',', document.Items("spec", "hostPorts")
            .Select(range => new PortRange((int)(range.Number("begin") ?? 0), (int)(range.Number("end") ?? 0))))),
        Cell.Age(document, now),
    ];
}
