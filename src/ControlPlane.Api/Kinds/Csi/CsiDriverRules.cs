using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Csi;

internal sealed class CsiDriverRules() : StoredKindRules(warning: null)
{
    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        spec.Default("attachRequired", true);
        foreach (var flag in (ReadOnlySpan<string>)
            ["podInfoOnMount", "storageCapacity", "requiresRepublish", "seLinuxMount"])
        {
            spec.Default(flag, false);
        }

        spec.Default("fsGroupPolicy", "ReadWriteOnceWithFSType");
        spec.Default("volumeLifecycleModes", new JsonArray("Persistent"));
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var spec = document.At("spec");
        var audiences = spec.Items("tokenRequests").Select(request => request.Text("audience")).ToList();
        return
        [
            Cell.Name(document),
            spec.Flag("attachRequired") ?? true,
            spec.Flag("podInfoOnMount") ?? false,
            spec.Flag("storageCapacity") ?? false,
            audiences.Count == 0 ? "<unset>" : string.Join(',', audiences),
            spec.Flag("requiresRepublish") ?? false,
            Cell.OrNone(string.Join(',', spec.Texts("volumeLifecycleModes"))),
            Cell.Age(document, now),
        ];
    }

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        spec.OneOf("fsGroupPolicy", "File", "None", "ReadWriteOnceWithFSType");
        spec.OneOf("volumeLifecycleModes", "Persistent", "Ephemeral");
        spec.Between("nodeAllocatableUpdatePeriodSeconds", 10, long.MaxValue);
        spec.UniqueBy("tokenRequests", "audience");
        foreach (var request in spec.Items("tokenRequests")) request.Between("expirationSeconds", 600, 1L << 32);
        if (spec.IsTrue("serviceAccountTokenInSecrets") && spec.Count("tokenRequests") == 0)
        {
            spec.Invalid("serviceAccountTokenInSecrets", "needs tokenRequests; add one, or remove this field");
        }
    }

    protected override void CheckUpdate(ObjectCheck updated, JsonObject existing) =>
        updated.ChildOrEmpty("spec").Immutable(existing["spec"], "attachRequired", "volumeLifecycleModes");
}
