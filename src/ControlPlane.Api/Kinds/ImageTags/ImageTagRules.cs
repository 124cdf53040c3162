using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ImageTags;

internal sealed class ImageTagRules : KindRules
{
    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        $"{ImageTag.RegistryHost}/{document.Text("metadata", "namespace")}/{document.Text("spec", "repository")}",
        Cell.OrNone(document.Text("spec", "tag")),
        ByteSize.Format(document.Number("spec", "sizeBytes") ?? 0),
        Cell.Since(document, now, "spec", "updateTime"),
        document.Text("spec", "digest"),
    ];
}
