using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>Interrupts <c>controlplane dev</c> and restarts it on the same data directory.</summary>
public sealed class DevRestartTests
{
    [SlowFact]
    public async Task Stopping_dev_fails_no_job_and_its_pods_run_again_after_the_next_start()
    {
        using var scratch = new Scratch();
        await using (var first = await StartAsync())
        {
            await OkAsync(Job("never", "Never") + "---\n" + Job("on-failure", "OnFailure"), "apply", "-f", "-");
            await Eventually.BecomesAsync(PodsAsync,
                pods => pods.Count(pod => (string?)pod["status"]?["phase"] == "Running") == 2);
            // Running only means started. The process needs a moment to write its marker file.
            foreach (var job in new[] { "job/never", "job/on-failure" })
            {
                await Eventually.BecomesAsync(() => OkAsync(null, "logs", job), log => log.Contains("begun"));
            }

            first.Interrupt();
            Assert.Equal(0, await first.WaitForExitAsync());
        }

        await using var second = await StartAsync();
        var ended = await Eventually.BecomesAsync(PodsAsync,
            pods => pods.All(pod => (string?)pod["status"]?["phase"] == "Succeeded"));
        Assert.All(ended, pod => Assert.Equal(1, (int)pod["status"]!["containerStatuses"]![0]!["restartCount"]!));
        await Eventually.BecomesAsync(() => OkAsync(null, "get", "jobs"), jobs => jobs.Split("1/1").Length == 3);

        async Task<BinaryProcess> StartAsync()
        {
            var dev = BinaryProcess.Start(
                scratch.DirectoryPath, "dev", "--data",
                    scratch["data"], "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0");
            await dev.WaitForLineAsync("Ready: ");
            return dev;
        }

        async Task<string> OkAsync(string? input, params string[] command)
        {
            string[] all = [.. command, "--kubeconfig", scratch["data/kubeconfig"]];
            var finished = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, scratch.DirectoryPath, null, all,
                input: input);
            Assert.True(finished.ExitCode == 0, finished.ToString());
            return finished.Output;
        }

        async Task<List<JsonNode>> PodsAsync() =>
            [.. JsonNode.Parse(await OkAsync(null, "get", "pods", "-o", "json"))!["items"]!.AsArray()
                .Select(pod => pod!)];
    }

    // The second run finds the first run's marker in the pod's directory and succeeds.
    private static string Job(string name, string policy) =>
        $$"""
        apiVersion: batch/v1
        kind: Job
        metadata: {name: {{name}}}
        spec:
          backoffLimit: 0
          template:
            spec:
              restartPolicy: {{policy}}
              terminationGracePeriodSeconds: 1
              containers: [{name: c, image: any, command: [sh, -c, "[ -e x ] && exit; touch x; echo begun; sleep 600"]}]

        """;
}
