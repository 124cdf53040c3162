using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.FlowControl;

internal sealed class PriorityLevelRules()
    : StoredKindRules(FlowControlValidation.Warning, hasStatus: true, hasGeneration: true)
{
    public override bool IsDeletionAnsweredWithObject => false;

    public override void Default(JsonObject document)
    {
        document.Object("spec", "exempt")?.Default("nominalConcurrencyShares", 0);
        document.Object("spec", "exempt")?.Default("lendablePercent", 0);
        if (document.Object("spec", "limited") is not { } limited) return;
        limited.Default("nominalConcurrencyShares", 30);
        limited.Default("lendablePercent", 0);
        if (limited.Object("limitResponse", "queuing") is not { } queuing) return;
        foreach (var (field, value) in (ReadOnlySpan<(string, int)>)
            [("handSize", 8), ("queues", 64), ("queueLengthLimit", 50)])
        {
            if (queuing.Number(field) is null or 0) queuing[field] = value;
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var queuing = document.At("spec", "limited", "limitResponse", "queuing");
        return
        [
            Cell.Name(document),
            document.Text("spec", "type"),
            OrNone(document.Number("spec", "limited", "nominalConcurrencyShares")),
            OrNone(queuing.Number("queues")),
            OrNone(queuing.Number("handSize")),
            OrNone(queuing.Number("queueLengthLimit")),
            Cell.Age(document, now),
        ];

        static TableCell OrNone(long? number) => number is { } value ? value : (TableCell)Cell.None;
    }
}
