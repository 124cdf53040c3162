using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Controllers.Runtime.Plugins;
using ControlPlane.Harness;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Plugins;

public sealed class FaultIsolatorTests : IDisposable
{
    private static readonly PluginWork Bad = new("c", "Site ns/bad", "1"), Good = new("c", "Site ns/good", "1");

    private readonly Scratch _scratch = new();
    private readonly FakeTimeProvider _time = new();

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public void The_only_reconcile_at_a_crash_is_set_aside_for_longer_each_time()
    {
        Start().Dispose();
        foreach (var seconds in (int[])[15, 60, 240, 960, 3600, 3600])
        {
            CrashDuring(Bad);
            using var faults = Start();
            Assert.True(faults.TryBegin(Good, out _, out _));
            Assert.False(faults.TryBegin(Bad, out var delay, out var problem));
            Assert.Equal(seconds, delay.TotalSeconds);
            Assert.StartsWith("the plug-in crashed during its reconcile (exit code 134). It is set aside", problem);
            Assert.StartsWith("Site ns/bad: ", Assert.Single(faults.SetAside));
            _time.Advance(delay);
            Assert.True(faults.TryBegin(Bad, out _, out _));
        }
    }

    [Fact]
    public void Of_several_suspects_one_runs_at_a_time_and_the_next_crash_finds_the_culprit()
    {
        Start().Dispose();
        CrashDuring(Good, Bad);
        using (var faults = Start())
        {
            Assert.Empty(faults.SetAside);
            Assert.True(faults.TryBegin(Good, out _, out _));
            Assert.False(faults.TryBegin(Bad, out _, out var problem));
            Assert.Null(problem);
            faults.End(Good);
            Assert.True(faults.TryBegin(Bad, out _, out _));
        }

        CrashDuring(Good with { Subject = "Site ns/bystander" }, Bad);
        using var restarted = Start();
        Assert.StartsWith("Site ns/bad: ", Assert.Single(restarted.SetAside));
    }

    [Fact]
    public void A_call_is_set_aside_only_after_its_second_crash()
    {
        Start().Dispose();
        for (var count = 0; count < 2; count++)
        {
            CrashDuring(Bad with { IsCall = true });
            using var faults = Start();
            Assert.Equal(count, faults.SetAside.Count);
        }
    }

    [Theory]
    [InlineData("code", "1", false)]
    [InlineData("code", "2", true)]
    [InlineData("fixed code", "1", true)]
    public void Only_a_change_of_the_object_or_the_code_ends_the_backoff(string code, string version, bool runs)
    {
        Start().Dispose();
        CrashDuring(Bad);
        Start().Dispose();
        using var faults = Start(code);
        Assert.Equal(runs, faults.TryBegin(Bad with { Version = version }, out _, out _));
    }

    [Fact]
    public void An_orderly_exit_blames_no_object()
    {
        for (var count = 0; count < 3; count++)
        {
            using var faults = Start();
            Assert.Empty(faults.SetAside);
            faults.TrackCall(Bad);
        }
    }

    [Fact]
    public async Task A_hung_object_gets_an_event_and_the_others_go_on()
    {
        using var release = new ManualResetEventSlim();
        var time = new TimerSignal();
        using var faults = new FaultIsolator(_scratch["p"], "code", null, time, NullLogger.Instance);
        await using var rig = new PluginRig();
        await rig.StartAsync(
            new Scripted((item, _) =>
            {
                if (item.Data?.ContainsKey("hangs") == true) release.Wait(TestContext.Current.CancellationToken);
                return new Plan().Own(item, new Secret());
            }),
            faults);
        var bad = rig.Create("bad", """{"hangs":""}""");
        await time.Created.Task.OrTimeoutAsync();
        time.Advance(FaultIsolator.ReconcileTimeout);
        var reported = await rig.EventAsync("SetAside");
        Assert.StartsWith("bad", reported.Metadata.Name);
        Assert.StartsWith("its reconcile has not returned in 5 s. It is set aside for 15 s", reported.Message);

        rig.Create("good");
        await rig.UntilAsync(() => rig.Api.Find<Secret>("ns", "good") is not null, "the other object's child");
        rig.Api.Patch(bad.Key, PluginRig.Parse("""{"data":{"hangs":null}}"""));
        await rig.UntilAsync(() => rig.Api.Find<Secret>("ns", "bad") is not null, "the repaired object's child");
        release.Set();
    }

    private FaultIsolator Start(string code = "code") =>
        new(_scratch["p"], code, "exit code 134", _time, NullLogger.Instance);

    // Leaves the journal as a killed process does.
    private void CrashDuring(params PluginWork[] work)
    {
        using var journal = new CrashJournal(_scratch["live"], NullLogger.Instance);
        foreach (var one in work) journal.Enter(one);
        journal.Enter(Good with { Subject = "finished" }).Dispose();
        File.WriteAllBytes(_scratch["p.journal"], File.ReadAllBytes(_scratch["live"]));
    }

    private sealed class TimerSignal : FakeTimeProvider
    {
        public TaskCompletionSource Created { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            Created.TrySetResult();
            return timer;
        }
    }
}
