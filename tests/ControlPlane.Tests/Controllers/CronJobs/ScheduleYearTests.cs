using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Client.Yaml;
using ControlPlane.Controllers.CronJobs;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Workflows;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.CronJobs;

/// <summary>A daily schedule runs once on every day of a year, whatever the clocks and its owner do.</summary>
public sealed class ScheduleYearTests
{
    private const string Pod = "template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}";

    // The hours at which these zones skip or repeat a time, in an order that moves the slot both ways.
    private static readonly TimeOnly[] Times = [new(2, 15), new(0, 15), new(1, 45), new(2, 45)];

    [Theory]
    [InlineData("Europe/Berlin", 0)]
    [InlineData("America/New_York", 2)]
    [InlineData("America/Havana", 1)]
    [InlineData("Australia/Lord_Howe", 1)]
    [InlineData("Asia/Kolkata", 1)]
    public async Task A_year_with_monthly_edits_has_exactly_one_run_a_day(string zoneName, int shift)
    {
        var zone = TimeZoneInfo.FindSystemTimeZoneById(zoneName);
        var firstDay = new DateTime(2027, 1, 1);
        var time = new FakeTimeProvider(InstantOf(firstDay.AddHours(-12)));
        var api = new TestApi(time);
        var executor = new PlanExecutor(api, new(api, time, NullLogger.Instance), "test");
        ResourceKey[] keys =
        [
            Create(CronJob.Resource, $"jobTemplate: {{spec: {{{Pod}}}}}"),
            Create(Workflow.Resource, $"steps: [{{name: a, job: {{{Pod}}}}}]"),
        ];
        for (var day = firstDay; day.Year == 2027; day = day.AddDays(1))
        {
            // At noon of the day before, the owner moves the run.
            var wanted = TimeOf(day);
            var edit = $"spec: {{schedule: '{Cron(wanted)}'}}";
            foreach (var key in day.Day == 1 ? keys : []) api.Patch(key, Parse(edit));
            Assert.Equal(0, await RunUntilAsync(time.GetUtcNow()));

            var slot = InstantOf(day + wanted.ToTimeSpan());
            Assert.Equal(0, await RunUntilAsync(slot.AddSeconds(-1)));
            Assert.Equal(2, await RunUntilAsync(slot));
            Assert.Equal(0, await RunUntilAsync(InstantOf(day.AddHours(12))));
        }

        TimeOnly TimeOf(DateTime day) => Times[(day.Month + shift + 1) % Times.Length];

        // The first instant at which the wall clock shows this time, or has jumped past it.
        DateTimeOffset InstantOf(DateTime local)
        {
            while (zone.IsInvalidTime(local)) local = local.AddMinutes(1);
            var offset = zone.IsAmbiguousTime(local)
                ? zone.GetAmbiguousTimeOffsets(local).Max()
                : zone.GetUtcOffset(local);
            return new DateTimeOffset(local, offset).ToUniversalTime();
        }

        ResourceKey Create(ResourceDescriptor kind, string work) => api.Create(kind, Parse(
            "metadata: {name: r}\n"
            + $"spec: {{schedule: '{Cron(TimeOf(firstDay))}', timeZone: {zoneName}, {work}}}")).Key;

        // Returns the number of runs that have started, and removes them.
        async Task<int> RunUntilAsync(DateTimeOffset now)
        {
            time.SetUtcNow(now);
            await ReconcileAsync(new CronJobReconciler());
            await ReconcileAsync(new WorkflowReconciler());
            List<ResourceObject> runs = [.. api.All(Job.Resource), .. api.All(WorkflowRun.Resource)];
            runs.ForEach(run => api.Delete(run.Key, new(DeletePropagation.Background)));
            return runs.Count;
        }

        Task ReconcileAsync<T>(IReconciler<T> reconciler) where T : class, IResource<T> => executor.ExecuteAsync(
            reconciler.Reconcile(api.All<T>()[0], new ApiWorld(api, time.GetUtcNow())),
            TestContext.Current.CancellationToken);
    }

    private static string Cron(TimeOnly time) => $"{time.Minute} {time.Hour} * * *";

    private static JsonObject Parse(string yaml) =>
        YamlDocuments.Read(yaml, "test")[0].Root.AsObject();
}
