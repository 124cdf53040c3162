using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Frameworks;

internal sealed class FrameworkRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    // The name must fit in a label value.
    private const int NameLengthMax = 63;

    // Each new resource name adds a column to the scheduler's table.
    private const int ResourcesMax = 16;

    public override void Default(JsonObject document) => document.ObjectOrNew("spec").Default("tasks", 1);

    internal override void Check(ObjectCheck document)
    {
        document.Child("metadata")?.AtMost("name", NameLengthMax);
        var spec = document.ChildOrEmpty("spec");
        spec.NotNegative("tasks");
        spec.Between("hostPorts", 0, DynamicPorts.PerPodMax);
        spec.Labels("nodeSelector");
        spec.NotNegativeAmounts("resources");
        spec.AtMost("resources", ResourcesMax);
        if (spec.Count("resources") == 0)
        {
            spec.Required("resources", "set the size of a task, or the smallest useful offer, such as cpu: 100m");
        }

        foreach (var (name, _) in spec.Value.Object("resources") ?? [])
        {
            var isFractional = name.Contains('/') && spec.Amount("resources", name)?.MilliValue % 1000 > 0;
            var problem = name switch
            {
                Pod.GpuPartResource => "offers contain only whole GPUs; use nvidia.com/gpu",
                _ when isFractional => "must be an integer",
                _ => ValueSyntax.ContainerResourceName(name),
            };
            if (problem is not null) spec.Invalid(("resources", name), problem);
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        Cell.OrNone(document.Text("status", "queue")),
        Cell.OrNone(document.Text("status", "state")),
        Cell.OrNone(document.Text("status", "share")),
        document.Number("status", "offers") ?? 0,
        document.Number("status", "tasks") ?? 0,
        Cell.Age(document, now),
        document.Text("status", "message"),
    ];
}
