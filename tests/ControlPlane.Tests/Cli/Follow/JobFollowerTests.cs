using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Channels;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Cli.Follow;

public sealed class JobFollowerTests : IDisposable
{
    private const string Template =
        """{"spec":{"restartPolicy":"Never","containers":[{"name":"main","image":"i"}]}}""";

    private readonly TestApi _api = new();
    private readonly PodLogs _logs = new();
    private readonly Transcript _out = new();
    private readonly CancellationTokenSource _stop = new();

    [Fact]
    public async Task A_job_is_reported_from_start_to_finish_with_its_log_in_between()
    {
        var job = AddJob("pi");
        var following = FollowAsync([job]);
        await _out.Until("job/pi       started");
        var pod = AddPod(job, "pi-x");
        _api.Bind(pod.As<Pod>(), "node-1");
        SetStatus(pod, """{"phase":"Running","containerStatuses":[{"name":"main","state":{"running":{}}}]}""");
        await _out.Until("pi-x         running");
        _logs.Of("pi-x").Writer.TryWrite("3.14159\n");
        await _out.Until("| 3.14159");

        // The Job and pod finish before the last log lines are read. Their completion is still printed after those
        // lines.
        SetStatus(job, """
            {"succeeded":1,"startTime":"2026-01-01T00:00:00Z","completionTime":"2026-01-01T00:00:03Z",
            "conditions":[{"type":"SuccessCriteriaMet","status":"True"},{"type":"Complete","status":"True"}]}
            """);
        SetStatus(pod, """
            {"phase":"Succeeded","containerStatuses":[{"name":"main","state":{"terminated":
            {"exitCode":0,"startedAt":"2026-01-01T00:00:00Z","finishedAt":"2026-01-01T00:00:02Z"}}}]}
            """);
        _logs.Of("pi-x").Writer.TryWrite("last words\n");
        _logs.Of("pi-x").Writer.Complete();

        Assert.Equal(ExitCode.Success, await following.OrTimeoutAsync());
        Assert.Equal(
            [
                "job/pi        started",
                "pi-x          scheduled on node-1",
                "pi-x          running",
                "pi-x        | 3.14159",
                "pi-x        | last words",
                "pi-x          done in 2 s",
                "job/pi        complete: 1 of 1 done in 3 s",
            ],
            _out.Lines());
    }

    [Fact]
    public async Task A_failed_job_shows_the_reason_and_the_next_step()
    {
        var job = AddJob("bad");
        var following = FollowAsync([job]);
        await _out.Until("started");
        SetStatus(AddPod(job, "bad-x", "node-1"), """
            {"phase":"Failed","containerStatuses":[{"name":"main","state":{"terminated":{"exitCode":3,"reason":"Error"}}}]}
            """);
        _logs.Of("bad-x").Writer.Complete();
        await _out.Until("exit code");
        _api.Create(Event.Resource, Parse($$"""
            {"metadata":{"name":"e1"},"type":"Warning","reason":"BackoffLimitExceeded","message":"no more",
            "involvedObject":{"uid":"{{job.Uid}}","name":"bad","namespace":"ns","kind":"Job"} }
            """));
        await _out.Until("no more");
        SetStatus(job, """
            {"failed":1,"startTime":"2026-01-01T00:00:00Z","conditions":[{"type":"FailureTarget","status":"True"},
            {"type":"Failed","status":"True","reason":"BackoffLimitExceeded",
            "message":"Job has reached the specified backoff limit"}]}
            """);

        Assert.Equal(ExitCode.Failed, await following.OrTimeoutAsync());
        Assert.Equal(
            [
                "job/bad       started",
                "bad-x         scheduled on node-1",
                "bad-x         failed with exit code 3",
                "job/bad       BackoffLimitExceeded: no more",
                "job/bad       failed: BackoffLimitExceeded: Job has reached the specified backoff limit",
                "job/bad       for details, run: controlplane describe job/bad -n ns",
            ],
            _out.Lines());
    }

    [Fact]
    public async Task The_jobs_of_a_cron_job_are_followed_until_canceled()
    {
        var cron = _api.Create(CronJob.Resource, Parse($$"""
            {"metadata":{"name":"hello"},"spec":{"schedule":"0 0 1 1 *","jobTemplate":{"spec":{"template":{{Template}} } } } }
            """));
        AddJob("stranger");
        var following = FollowAsync([cron], untilComplete: false);
        AddJob("hello-1", owner: cron);
        await _out.Until("job/hello-1");
        await _stop.CancelAsync();

        Assert.Equal(ExitCode.Success, await following.OrTimeoutAsync());
        Assert.Equal(["job/hello-1   started"], _out.Lines());
    }

    [Fact]
    public async Task Only_the_first_few_pods_are_shown_in_detail()
    {
        var job = AddJob("big", completions: 100);
        var following = FollowAsync([job]);
        for (var i = 0; i < 20; i++) AddPod(job, $"big-{i:D2}", "node-1");
        await _out.Until("only the job's progress is shown");
        SetStatus(job, """{"succeeded":40,"failed":2}""");
        await _out.Until("40 of 100 done, 2 failed");
        await _stop.CancelAsync();

        Assert.Equal(ExitCode.Interrupted, await following.OrTimeoutAsync());
        Assert.Equal(8, _out.Lines().Count(line => line.Contains("scheduled on", StringComparison.Ordinal)));
    }

    public void Dispose() => _stop.Dispose();

    private Task<int> FollowAsync(ResourceObject[] applied, bool untilComplete = true) =>
        Task.Run(() =>
            JobFollower.RunAsync(_api, _logs, applied, new Terminal(_out, _out, TextReader.Null),
                untilComplete, _stop.Token));

    private ResourceObject AddJob(string name, int completions = 1, ResourceObject? owner = null) =>
        _api.Create(Job.Resource, Parse($$"""
            {"metadata":{"name":"{{name}}"{{OwnedBy(owner)}}},
            "spec":{"completions":{{completions}},"parallelism":1,"template":{{Template}} } }
            """));

    private ResourceObject AddPod(ResourceObject job, string name, string? node = null) =>
        _api.Create(Pod.Resource, Parse($$"""
            {"metadata":{"name":"{{name}}"{{OwnedBy(job)}}},
            "spec":{"containers":[{"name":"main","image":"i"}]{{(node is null ? "" : $",\"nodeName\":\"{node}\"")}} } }
            """));

    private void SetStatus(ResourceObject item, string status) =>
        _api.Patch(item.Key, new() { ["status"] = Parse(status) }, "status");

    private static string OwnedBy(ResourceObject? owner) => owner is null ? "" : $$"""
        ,"ownerReferences":[{"apiVersion":"batch/v1","kind":"{{owner.Resource.Kind.Kind}}","name":"{{owner.Name}}",
        "uid":"{{owner.Uid}}","controller":true}]
        """;

    private static JsonObject Parse(string json) => (JsonObject)JsonNode.Parse(json)!;

    /// <summary>Collects the printed lines without their timestamps, and supports waiting for one.</summary>
    private sealed class Transcript : StringWriter
    {
        private readonly Lock _lock = new();

        public Transcript() => NewLine = "\n";

        public override void WriteLine(string? value)
        {
            lock (_lock) base.WriteLine(value);
        }

        public IReadOnlyList<string> Lines()
        {
            // Each line has a prefix such as "   0.1s  ".
            lock (_lock)
            {
                return [.. ToString().Split('\n', StringSplitOptions.RemoveEmptyEntries)
                    .Where(line => line.Length > 9 && line[6] == 's').Select(line => line[9..])];
            }
        }

        public Task Until(string text) => Eventually.UntilAsync(
            () => Lines().Any(line => line.Contains(text) || Narrowed(line).Contains(Narrowed(text))),
            () => $"\"{text}\" was not printed; so far:\n{string.Join('\n', Lines())}");

        private static string Narrowed(string text) => text.Replace("  ", " ", StringComparison.Ordinal);
    }

    /// <summary>A log source that tests write to.</summary>
    private sealed class PodLogs : ILogSource
    {
        private readonly ConcurrentDictionary<string, Channel<string>> _logs = new();

        public Channel<string> Of(string pod) => _logs.GetOrAdd(pod, _ => Channel.CreateUnbounded<string>());

        public Task<Stream> OpenAsync(
            string @namespace, string pod, LogQuery query, CancellationToken cancellationToken)
        {
            var pipe = new Pipe();
            _ = Task.Run(async () =>
            {
                await foreach (var text in Of(pod).Reader.ReadAllAsync(cancellationToken))
                {
                    await pipe.Writer.WriteAsync(Encoding.UTF8.GetBytes(text), cancellationToken);
                }

                await pipe.Writer.CompleteAsync();
            }, cancellationToken);
            return Task.FromResult(pipe.Reader.AsStream());
        }
    }
}
