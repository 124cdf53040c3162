using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer;

namespace ControlPlane.Tests.Cli.Jobs;

public sealed class JobWatcherTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string PodSpec = """{"restartPolicy":"Never","containers":[{"name":"main","image":"i"}]}""";
    private const string Labels = $$"""{"{{JobMarkers.NameLabel}}":"train"}""";

    [Theory]
    [InlineData(JobMarkers.RedirectedReason, "the cause")]
    [InlineData("Evicted", "task 0 was interrupted: the cause")]
    public async Task A_disruption_is_reported_although_its_pod_is_deleted_at_once(string reason, string expected)
    {
        var team = await server.NewNamespaceAsync();
        var job = await SendAsync("POST", $"/apis/batch/v1/namespaces/{team}/jobs", $$"""
            {"metadata":{"name":"train","labels":{{Labels}} },
            "spec":{"suspend":true,"template":{"spec":{{PodSpec}} } } }
            """);
        using var scratch = new Scratch();
        var kubeconfig = CommandRunner.WriteKubeconfig(scratch, $"{server.Address}", ServerFixture.AdminToken);
        using var stop = TestTimeout.CreateSource();
        using var error = new PausingWriter();
        var terminal = new Terminal(TextWriter.Null, error, TextReader.Null);
        string[] arguments = ["job", "logs", "-f", "train", "-n", team, "--kubeconfig", kubeconfig];
        var following = Task.Run(
            () => CommandTree.RunAsync(CommandTree.Create(terminal), arguments, terminal, stop.Token), stop.Token);
        await error.UntilAsync("waiting: it is suspended");

        var pods = $"/api/v1/namespaces/{team}/pods";
        await SendAsync("POST", pods, $$"""
            {"metadata":{"name":"train-0-a","labels":{{Labels}},
              "annotations":{"batch.kubernetes.io/job-completion-index":"0"},
              "ownerReferences":[{"apiVersion":"batch/v1","kind":"Job","name":"train","controller":true,
                "uid":"{{job.Text("metadata", "uid")}}"}]},
            "spec":{{PodSpec}} }
            """);
        await SendAsync("PATCH", $"{pods}/train-0-a/status", $$"""
            {"status":{"phase":"Failed","reason":"{{reason}}",
              "conditions":[{"type":"DisruptionTarget","status":"True","message":"the cause"}]} }
            """, "application/merge-patch+json");
        await SendAsync("DELETE", $"{pods}/train-0-a", null);
        error.Resume();

        await error.UntilAsync(expected);
        await stop.CancelAsync();
        await following;
    }

    private async Task<JsonNode?> SendAsync(string method, string path, string? body, string type = "application/json")
    {
        var (code, response) = await server.SendAsync(method, path, body, type);
        Assert.True(code < 300, $"{response}");
        return response;
    }

    /// <summary>Holds the command at its first line, so that it does not look at the pods meanwhile.</summary>
    private sealed class PausingWriter : StringWriter
    {
        private readonly ConcurrentQueue<string> _lines = new();
        private readonly TaskCompletionSource _resumed = new();

        public override void WriteLine(string? value)
        {
            _lines.Enqueue(value ?? "");
            _resumed.Task.Wait(TestContext.Current.CancellationToken);
        }

        public void Resume() => _resumed.TrySetResult();

        public Task UntilAsync(string start) => Eventually.UntilAsync(
            () => _lines.Any(line => line.StartsWith(start, StringComparison.Ordinal)),
            () => $"\"{start}\" was not printed; so far:\n{string.Join('\n', _lines)}");

        protected override void Dispose(bool disposing)
        {
            Resume();
            base.Dispose(disposing);
        }
    }
}
