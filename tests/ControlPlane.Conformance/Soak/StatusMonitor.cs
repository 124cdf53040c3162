using System.Text.Json.Nodes;
using ControlPlane.Conformance.Monitoring;
using ControlPlane.Conformance.Visitors;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Soak;

/// <summary>Compares <c>controlplane status</c> with what visitors see.</summary>
internal sealed class StatusMonitor(Outlets outlets, Action<string> fail)
{
    // An outage of this length must have reached `status`.
    private static readonly TimeSpan DetectionTime = TimeSpan.FromSeconds(10);

    // A new primary has its role a moment before it commits, so `status` may see the end of an outage this early.
    private static readonly TimeSpan LeadTime = TimeSpan.FromSeconds(3);

    /// <summary>If set, only an outage of this subject counts.</summary>
    public string? Subject { get; init; }

    /// <summary>How often <c>status</c> was compared during an outage.</summary>
    public int OutageSampleCount { get; private set; }

    /// <summary>Until a task ends, requires that <c>status</c> reports an outage while every write fails.</summary>
    public async Task CompareAsync(Visits visits, Task until)
    {
        while (!until.IsCompleted)
        {
            var askedAt = visits.Now;
            var status = await RunStatusAsync();
            var seen = await visits.BetweenAsync(askedAt - DetectionTime, visits.Now + LeadTime);
            if (askedAt > DetectionTime && !seen.Exists(visit => visit is { Row: not null, Failure: null }))
            {
                OutageSampleCount++;
                if (!ReportsOutage(status)) fail($"all writes have failed for {DetectionTime}, but status: {status}");
            }
        }
    }

    /// <summary>Requires that no outage stays open once visitors are served. Errors may, for recent crashes.</summary>
    public Task UntilNoOutageAsync() => Eventually.BecomesAsync(RunStatusAsync, status => !ReportsOutage(status));

    public async Task<bool> ReportsOutageAsync() => ReportsOutage(await RunStatusAsync());

    // A command that fails does not claim that all is well.
    private bool ReportsOutage(Finished status) => status.ExitCode != 0 || JsonNode.Parse(status.Output).Items("items")
        .Where(one => Subject is null || one.Text("subject") == Subject)
        .Any(one => one.Text("severity") is "outage" or "unknown");

    private Task<Finished> RunStatusAsync() => outlets.RunAsync(null, null, "status", "-o=json");
}
