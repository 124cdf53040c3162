using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schedules;
using ControlPlane.Cli;
using ControlPlane.Cli.Follow;
using ControlPlane.Platform;

namespace ControlPlane.Commands.Objects;

/// <summary>Runs past slots of a Workflow. A slot's run has a fixed name, so repeating a backfill resumes it.</summary>
internal sealed class Backfill(IResourceClient client, Workflow workflow, Terminal terminal)
{
    private const int SlotsMax = 1_000;

    /// <summary>Returns the past slots between two dates or times, both inclusive.</summary>
    public static List<DateTimeOffset> Slots(Workflow workflow, string from, string to, DateTimeOffset now)
    {
        if (!TimeZones.TryFind(workflow.Spec.TimeZone, out var zone))
        {
            throw new UserException($"this host lacks the time zone {workflow.Spec.TimeZone}; install tzdata");
        }

        if ((workflow with { Spec = workflow.Spec with { Suspend = false } }).CreateClock() is not { } clock
            || workflow.Spec.Schedule!.Contains("@every"))
        {
            throw new UserException(
                $"workflow {workflow.Metadata.Name} has no fixed slots; set spec.schedule to a cron expression");
        }

        var first = Parse("--from", from, TimeOnly.MinValue, zone);
        var last = Parse("--to", to, TimeOnly.MaxValue, zone);
        var slots = clock.After(first.AddSeconds(-1)).TakeWhile(slot => slot <= last && slot <= now)
            .Take(SlotsMax + 1).ToList();
        return slots.Count switch
        {
            0 => throw new UserException($"the schedule has no past slot from {from} to {to}; change the range"),
            > SlotsMax => throw new UserException($"{from} to {to} has more than {SlotsMax} slots; split the range"),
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

    private static DateTimeOffset Parse(string flag, string text, TimeOnly timeOfDay, TimeZoneInfo zone)
    {
        var culture = CultureInfo.InvariantCulture;
        if (DateOnly.TryParseExact(text, "yyyy-MM-dd", culture, default, out var day) && day.Year is >= 1970 and < 9999)
        {
            var local = day.ToDateTime(timeOfDay);
            if (!zone.IsAmbiguousTime(local)) return new(local, zone.GetUtcOffset(local));

            // A day starts at the first of two midnights, and ends at the second of two last moments.
            var offsets = zone.GetAmbiguousTimeOffsets(local);
            return new(local, timeOfDay == TimeOnly.MinValue ? offsets.Max() : offsets.Min());
        }

        string[] formats = ["yyyy-MM-dd'T'HH:mm:ss'Z'", "yyyy-MM-dd'T'HH:mm:sszzz"];
        return DateTimeOffset.TryParseExact(text, formats, culture, DateTimeStyles.AssumeUniversal, out var time)
            && time.Year >= 1970 ? time
            : throw new InputException($"{flag} \"{text}\" is invalid; write 2026-01-31 or 2026-01-31T06:00:00Z");
    }
}
