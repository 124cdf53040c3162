using System.Text.Json;
using ControlPlane.Agent.Devices;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Controllers.Scheduler.Accounting;
using ControlPlane.Tests.Agent.Runtimes;

namespace ControlPlane.Tests.Agent.Devices;

public sealed class GpuUseTests
{
    private static readonly GpuHolding Pair = new(PodOf("metadata: {uid: u}"), ["a", "b"], Part: 1);

    [Fact]
    public void A_GPU_that_is_idle_for_half_an_hour_is_a_warning_until_it_is_used()
    {
        var tracker = new GpuUseTracker(TimeSpan.Zero, wasIdle: false);
        var warnings = new List<(int Minute, string Advice)>();
        for (var minute = 0; minute < 60; minute++)
        {
            var reading = ReadingOf(100, minute is 2 or 40 ? 1 : 0);
            var (report, warning) = tracker.Add(Pair, reading, TimeSpan.FromMinutes(minute));
            Assert.Equal(minute is >= 32 and < 40 ? GpuUse.Idle : GpuUse.Measured, report?.Reason);
            if (warning is not null) warnings.Add((minute, warning.Advice));
        }

        Assert.Equal([32, 37], warnings.Select(warning => warning.Minute));
        Assert.StartsWith("The pod has not used GPU 1 (b) for over 30 minutes", warnings[0].Advice);
    }

    [Theory]
    [InlineData(0, GpuUse.Idle)]
    [InlineData(null, GpuUse.Measured)]
    public void A_new_agent_continues_a_warning_unless_the_GPU_cannot_be_measured(int? busyPercent, string reason)
    {
        var tracker = new GpuUseTracker(TimeSpan.Zero, wasIdle: true);
        Assert.Equal(reason, tracker.Add(Pair, ReadingOf(100, busyPercent), TimeSpan.Zero).Report?.Reason);
    }

    [Fact]
    public void A_long_running_pod_reports_the_mean_once_a_minute()
    {
        var tracker = new GpuUseTracker(TimeSpan.Zero, wasIdle: false);
        var reports = Enumerable.Range(0, 121).Select(step => tracker
            .Add(Pair, ReadingOf(step % 2 * 100, 50), TimeSpan.FromSeconds(600 + (5 * step))).Report)
            .OfType<GpuVerdict>().Skip(1).ToList();
        Assert.Equal(10, reports.Count);
        Assert.All(reports, one => Assert.Equal("2 GPU held, 50% busy, 2048 of 8192 MiB used", one.Use.Message));
    }

    [Fact]
    public void A_GPU_that_the_driver_no_longer_lists_has_failed_but_a_driver_problem_fails_none()
    {
        var before = ReadingOf(0, 0);
        var renumbered = new GpuReading([before.Gpus[1] with { Index = 0 }]).After(before);
        Assert.StartsWith("GPU 0 (a) is lost", Pair.FailureIn(renumbered));
        Assert.Equal(["b"], renumbered.Available.Select(gpu => gpu.Uuid));
        Assert.Equal(2, before.After(renumbered).Available.Count());

        var hung = new GpuReading([]) { Problem = "hangs" }.After(before);
        Assert.Null(Pair.FailureIn(hung));
        Assert.Equal((2, 0), (hung.Gpus.Count, hung.Available.Count()));
    }

    [Theory]
    [InlineData("Running", "True", true)]
    [InlineData("Running", "Unknown", false)]
    [InlineData("Succeeded", "True", false)]
    public void Only_a_current_measurement_is_read_from_a_pod(string phase, string status, bool isRead)
    {
        var use = new GpuUse(250, 100, 300, 200);
        var pod = PodOf($$"""
            status:
              phase: {{phase}}
              conditions: [{type: {{GpuUse.ConditionType}}, status: '{{status}}', message: '{{use.Message}}'}]
            """);
        Assert.Equal(isRead ? use : (GpuUse?)null, GpuUse.Of(pod));
    }

    [Fact]
    public void A_queues_percentages_are_of_the_measured_GPUs_alone()
    {
        var start = new DateTimeOffset(2026, 3, 14, 0, 0, 0, TimeSpan.Zero);
        var batch = new DailyUsage();
        batch.Add(new(0, 0, 8000), start, start.AddHours(1));
        batch.AddGpus(new(2000, 1500, 500), start, start.AddHours(1));
        var stored = new QueueUsage { Days = batch.AddedTo(batch.AddedTo([])) };
        var hours = UsagePeriod.Parse("2026-03", start)!.HoursOf(stored);
        Assert.Equal((16.0, 75.0, 25.0), (hours.Gpu, hours.GpuBusyPercent!.Value, hours.GpuMemoryPercent!.Value));
    }

    [Theory]
    [InlineData("red", "pod red/greedy")]
    [InlineData("blue", "a pod in another namespace")]
    public void A_neighbor_is_named_only_within_its_namespace(string reader, string expected)
    {
        var greedy = new GpuHolding(PodOf("metadata: {namespace: red, name: greedy}"), ["a"], Part: 0.5);
        Assert.Equal(expected, greedy.NameFor(PodOf($$"""metadata: {namespace: {{reader}} }""")));
    }

    private static Pod PodOf(string yaml) => RuntimeNode.Parse(yaml).Deserialize(Pod.TypeInfo)!;

    private static GpuReading ReadingOf(params int?[] busyPercents) => new([.. busyPercents.Select((busy, index) =>
        new Gpu(index) { Uuid = $"{"ab"[index]}", BusyPercent = busy, TotalBytes = 4L << 30, UsedBytes = 1L << 30 })]);
}
