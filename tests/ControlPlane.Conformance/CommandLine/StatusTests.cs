using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>Follows manifests with <c>apply --wait</c>, <c>status</c> and <c>describe</c>.</summary>
public sealed class StatusTests(DevServer server) : IClassFixture<DevServer>
{
    [SlowFact]
    public async Task A_Deployment_that_cannot_start_fails_with_its_cause_until_it_is_corrected()
    {
        const string Manifest = """
            {apiVersion: apps/v1, kind: Deployment, metadata: {name: big}, spec: {selector: {matchLabels: {a: b}},
             template: {metadata: {labels: {a: b}}, spec: {containers: [
              {name: c, image: none, command: [sleep, '1000'], resources: {requests: {cpu: 6400}}}]}}}}
            """;
        const string Cause = "deployment/big cannot be scheduled.*\n.*Insufficient cpu";
        await RunAsync(0, Manifest, "apply", "-");
        await Eventually.BecomesAsync(() => RunAsync(0, null, "status"), status => Regex.IsMatch(status.Output, Cause));

        Assert.Matches(Cause, (await RunAsync(1, Manifest, "apply", "-", "--wait", "--timeout", "1s")).Error);
        Assert.Matches($"Problems:\n.*{Cause}", (await RunAsync(0, null, "describe", "deploy/big")).Output);
        Assert.Matches($"Problems:\n.*{Cause}", (await RunAsync(0, null, "describe", "pods", "-l", "a=b")).Output);

        var corrected = await RunAsync(0, Manifest.Replace("6400", "0"), "apply", "-", "--wait");
        Assert.EndsWith("deployment.apps/big is ready\n", corrected.Output);
    }

    [SlowFact]
    public async Task A_Deployment_that_is_ready_only_between_its_crashes_is_never_reported_as_ready()
    {
        const string Manifest = """
            {apiVersion: apps/v1, kind: Deployment, metadata: {name: brief}, spec: {selector: {matchLabels: {a: c}},
             template: {metadata: {labels: {a: c}}, spec: {containers: [
              {name: c, image: none, command: [sh, -c, 'sleep 1; exit 3']}]}}}}
            """;
        var applied = await RunAsync(1, Manifest, "apply", "-", "--wait", "--timeout", "8s");
        Assert.DoesNotContain("is ready", applied.Output);
        await RunAsync(0, Manifest, "delete", "-f", "-");
    }

    [SlowFact]
    public async Task The_end_of_a_Job_is_seen_although_it_is_deleted_at_once()
    {
        const string Manifest = """
            {apiVersion: batch/v1, kind: Job, metadata: {name: is-RESULT}, spec: {backoffLimit: 0,
             ttlSecondsAfterFinished: 0,
             template: {spec: {restartPolicy: Never, containers: [{name: c, image: none, command: ['RESULT']}]}}}}
            """;
        await RunAsync(0, Manifest.Replace("RESULT", "true"), "apply", "-", "--wait");
        var failed = await RunAsync(1, Manifest.Replace("RESULT", "false"), "apply", "-", "--wait");
        Assert.Contains("job.batch/is-false has failed: Job has reached the specified backoff limit", failed.Error);
    }

    [SlowFact]
    public async Task All_examples_change_no_default_and_can_be_deleted()
    {
        var examples = Path.Combine(Repository.Root, "manifests", "examples");
        await RunAsync(0, null, "apply", examples);

        const string Constraints =
            "limitranges,resourcequotas,validatingwebhookconfigurations,mutatingwebhookconfigurations";
        Assert.Equal("", (await RunAsync(0, null, "get", Constraints, "-o", "name")).Output);
        var manifests = Directory.GetFiles(examples).Select(File.ReadAllText);
        Assert.DoesNotContain(manifests, text => text.Contains("is-default-class") || text.Contains("globalDefault"));

        await RunAsync(0, null, "delete", "-f", examples, "--grace-period", "1");
    }

    private async Task<Finished> RunAsync(int exitCode, string? input, params string[] arguments)
    {
        var result = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, server.Scratch.DirectoryPath, null,
            [.. arguments, "--kubeconfig", server.KubeConfig], input);
        Assert.True(result.ExitCode == exitCode, $"{result}");
        return result;
    }
}
