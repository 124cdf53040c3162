using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Extending;

/// <summary>Runs <c>samples/database.cs</c> on the servers, and kills the leader during a call.</summary>
public sealed class DatabaseSampleTests
{
    [Fact]
    public void The_sample_has_fewer_than_100_lines() =>
        Assert.InRange(File.ReadAllLines(DatabaseScenario.Source).Length, 1, 99);

    [SlowFact]
    public Task Calls_survive_the_restart_of_a_single_server() => RunAsync(serverCount: 1);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "plugins")]
    public Task Calls_survive_the_loss_of_the_leader_of_three() => RunAsync(serverCount: 3);

    private static async Task RunAsync(int serverCount)
    {
        using var scratch = new Scratch();
        await using var scenario = new DatabaseScenario();
        var service = await scenario.StartServiceAsync();
        await using var group = await ServerGroup.StartWithSteadyLeaderAsync(scratch, serverCount);
        File.Copy(DatabaseScenario.Source, scratch["database.cs"]);
        await CommandAsync("plugin", "add", "database.cs", "--env", $"DATABASE_SERVICE={service}");
        await Eventually.BecomesAsync(
            () => CommandAsync("plugin", "list"), list => list.Contains("waiting for the CRD"));

        var leader = await group.LeaderAsync();
        using var cluster = new JsonCluster(group.KubeConfig((leader + 1) % serverCount));
        await scenario.RunAsync(cluster, async () =>
        {
            Assert.Equal(leader, await group.LeaderAsync());
            await group.KillAsync(leader);
            if (serverCount == 1)
            {
                group.Start(leader);
                await group.Server(leader).WaitForLineAsync("Ready: ");
            }
            else await group.LeaderAsync();
        });

        // Writes fail in another way until the new process has connected its validator.
        const string First = $"{DatabaseScenario.Databases}/first";
        var rejection = await Eventually.BecomesAsync(
            () => JsonCluster.RejectionOfAsync(cluster.PatchAsync(First, "spec: {sizeGb: 5}")),
            message => message?.Contains("failed calling webhook") != true);
        Assert.Contains("spec.sizeGb: cannot shrink below 10", rejection);
        await cluster.PatchAsync(First, "spec: {sizeGb: 20}");

        var listed = JsonNode.Parse(await CommandAsync("plugin", "list", "-o", "json")).Items("plugins").Single();
        Assert.Equal("database", listed.Text("name"));
        Assert.Contains("database is unchanged", await CommandAsync("plugin", "add", "database.cs", "--wait=false"));
        Assert.Contains("DATABASE_SERVICE", await CommandAsync("plugin", "describe", "database"));
        Assert.Matches(@"will hang.*\n  database\S*/first -n ", await CommandAsync("plugin", "remove", "database"));

        async Task<string> CommandAsync(params string[] arguments)
        {
            var result = await BinaryProcess.RunAsync(
                BinaryProcess.BinaryPath, scratch.DirectoryPath, null,
                [.. arguments, "--kubeconfig", group.KubeConfig(group.IsRunning(0) ? 0 : 1)]);
            Assert.True(result.ExitCode == 0, result.ToString());
            return result.Output + result.Error;
        }
    }
}
