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
        TagOf(document),
        ByteSize.Format(document.Number("spec", "sizeBytes") ?? 0),
        Cell.Since(document, now, "spec", "updateTime"),
        document.Text("spec", "digest"),
    ];

    private static TableCell TagOf(JsonObject document)
    {
        var tag = document.Text("spec", "tag");
        if (tag == "" && document.Text("metadata", "annotations", ImageTag.InUseAnnotation) != "") return "<in use>";
        return Cell.OrNone(tag);
    }
}
