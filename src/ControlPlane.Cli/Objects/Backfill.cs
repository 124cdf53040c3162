using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Objects;

/// <summary>Runs past slots of a Workflow. A slot's run has a fixed name, so repeating a backfill resumes it.</summary>
internal sealed class Backfill(IResourceClient client, Workflow workflow, Terminal terminal)
{
    /// <summary>Returns the past slots between two dates or times, both inclusive.</summary>
    public static async Task<List<DateTimeOffset>> SlotsAsync(
        ApiConnection connection, Workflow workflow, string from, string to, CancellationToken cancellationToken)
    {
        var range = SlotRange.Of(workflow, from, to);
        if (!range.HasFixedSlots)
        {
            throw new UserException(
                $"workflow {workflow.Metadata.Name} has no fixed slots; set spec.schedule to a cron expression");
        }

        RequireDateOrTime("--from", from);
        RequireDateOrTime("--to", to);
        var slots = await FindAsync(connection, range, cancellationToken);
        return slots.Count switch
        {
            0 => throw new UserException($"the schedule has no past slot from {from} to {to}; change the range"),
            > SlotRange.SlotsMax =>
                throw new UserException($"{from} to {to} has more than {SlotRange.SlotsMax} slots; split the range"),
            _ => slots,
        };
    }

    /// <exception cref="UserException">A run failed. The other slots have still run.</exception>
    public async Task RunAsync(List<DateTimeOffset> slots, int parallelism, CancellationToken cancellationToken)
    {
        var failedCount = 0;
        var options =
            new ParallelOptions { MaxDegreeOfParallelism = parallelism, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(slots, options, async (slot, cancellation) =>
        {
            var (started, outcome) = await StartAsync(slot, cancellation);
            var label = $"{Timestamps.Format(slot)}  {started.Name}";
            terminal.Out.WriteLine($"{label}  {outcome}");
            var run = await RunFollower.FollowAsync(client, started, terminal, TerminalWriter.Null, cancellation);
            terminal.Out.WriteLine($"{label}  {run.Status.Phase}  {run.Status.Message}".TrimEnd());
            if (run.Status.Phase == WorkflowPhase.Failed) Interlocked.Increment(ref failedCount);
        });
        if (failedCount == 0) return;
        throw new UserException($"{failedCount} of {slots.Count} runs failed; retry each with: "
            + $"controlplane workflow retry -n {workflow.Metadata.Namespace} RUN");
    }

    private async Task<(ResourceObject Run, string Outcome)> StartAsync(
        DateTimeOffset slot, CancellationToken cancellationToken)
    {
        var key = new ResourceKey(WorkflowRun.Resource, workflow.Metadata.Namespace, workflow.RunNameFor(slot));
        var document = workflow.ToRunDocument(key.Name, slot);
        document.Metadata().ObjectOrNew("labels")[Workflow.BackfillLabel] = workflow.Metadata.Name;
        try
        {
            return (await client.CreateAsync(key.Resource, key.Namespace,
                Encoding.UTF8.GetBytes(document.ToJsonString()), WriteQuery.Default, cancellationToken), "created");
        }
        catch (ApiException rejection) when (rejection.Status.Code == 409)
        {
            var run = await client.GetAsync(key, cancellationToken);
            return JsonNode.DeepEquals(run.ToDocument().At("spec", "parameters"), document.At("spec", "parameters"))
                ? (run, "exists")
                : throw new UserException($"run {key.Name} exists with other parameters; to repeat its slot, run: "
                    + $"controlplane delete workflowrun -n {key.Namespace} {key.Name}");
        }
    }

    private static async Task<List<DateTimeOffset>> FindAsync(
        ApiConnection connection, SlotRange range, CancellationToken cancellationToken)
    {
        var response = await connection.FetchAsync(
            HttpMethod.Post, SlotRange.Route, JsonBytes.Of(range.ToJson()), cancellationToken: cancellationToken);
        var slots = JsonNode.Parse(response).Texts("slots");
        return slots.ConvertAll(slot => DateTimeOffset.Parse(slot, CultureInfo.InvariantCulture));
    }

    private static void RequireDateOrTime(string flag, string text)
    {
        if (SlotRange.IsDateOrTime(text)) return;
        throw new InputException($"{flag} \"{text}\" is invalid; write 2026-01-31 or 2026-01-31T06:00:00Z");
    }
}
