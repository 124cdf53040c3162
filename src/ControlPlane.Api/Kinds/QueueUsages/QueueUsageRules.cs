using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.QueueUsages;

internal sealed class QueueUsageRules : KindRules
{
    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Count("days"), Cell.Since(document, now, "updateTime")];

    internal override void Check(ObjectCheck document)
    {
        document.AtMost("intervals", QueueUsage.IntervalsMax);
        foreach (var interval in document.Items("intervals"))
        {
            interval.NotNegative("cpuMilliSeconds", "memoryMiBSeconds", "gpuMilliSeconds", "preemptedPods");
        }

        document.AtMost("days", QueueUsage.DaysMax);
        document.UniqueBy("days", "date");
        foreach (var day in document.Items("days"))
        {
            day.RequireSyntax("date", text => UsagePeriod.DayOf(text) is null ? "must be like 2026-03-14" : null);
            day.NotNegative("cpuMilliSeconds", "memoryMiBSeconds", "gpuMilliSeconds");
            day.Child("gpuUse")?.NotNegative("heldMilliSeconds", "busyMilliSeconds", "memoryMilliSeconds");
            day.Child("own")?.NotNegative("cpuMilliSeconds", "memoryMiBSeconds", "gpuMilliSeconds");
            day.AtMost("users", QueueUsage.UsersMax);
            foreach (var user in day.Items("users"))
            {
                user.NotNegative("cpuMilliSeconds", "memoryMiBSeconds", "gpuMilliSeconds");
            }
        }
    }
}
