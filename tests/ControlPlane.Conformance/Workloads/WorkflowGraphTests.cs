using ControlPlane.Harness;

namespace ControlPlane.Conformance.Workloads;

public sealed class WorkflowGraphTests(DevServer server) : IClassFixture<DevServer>
{
    [SlowFact]
    public async Task The_graph_follows_a_run_and_leads_to_the_log_of_each_step()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        await kubectl.OkWithInputAsync(Repository.Read("manifests/examples/workflow.yaml")
            .Replace("kind: Workflow", "kind: WorkflowRun").Replace("schedule:", "#"), "apply", "-f", "-");
        await using var browser = await Browser.OpenAsync(server.Process, server.Scratch);
        await browser.DoAsync("see nightly", "open /o/controlplane.dev/workflowruns/default/nightly",
            "find [data-step=report][data-phase=Failed]", "find [data-step=alarm][data-phase=Succeeded]",
            "see exported for nightly", "see nightly needs attention", "inspect", "picture workflow");

        await kubectl.OkAsync("patch", "workflowrun/nightly", "--type=merge", "-p", """{"spec":{"attempt":2}}""");
        await browser.DoAsync("find [data-step=alarm][data-phase=Skipped]", "follow [data-step=report]",
            "find #lines:has-text('attempt 2'):not(:has-text('exported'))");
    }
}
