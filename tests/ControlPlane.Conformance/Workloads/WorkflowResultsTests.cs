using ControlPlane.Harness;

namespace ControlPlane.Conformance.Workloads;

public sealed class WorkflowResultsTests(DevServer server) : IClassFixture<DevServer>
{
    [SlowFact]
    public async Task Outputs_stay_text_and_buttons_stop_and_retry_a_run()
    {
        const string Title = """<i id=injected>"$(WORKFLOW_RUN)"</i>""";
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        await kubectl.OkWithInputAsync(Repository.Read("manifests/examples/pipeline.yaml")
            .Replace("kind: Workflow", "kind: WorkflowRun").Replace("schedule:", "#")
            .Replace("title: Sales", $"title: '{Title}'").Replace("\"0\"", "\"600\""), "apply", "-f", "-");
        string[] stop = ["click Stop", "see workflow stop", "press Enter", "find [data-step=alarm][data-phase=Failed]"];
        await using var browser = await Browser.OpenAsync(server.Process, server.Scratch);
        await browser.DoAsync(
        [
            "see sales", "open /o/controlplane.dev/workflowruns/default/sales", $"see heading={Title}",
            "find body:not(:has(#injected))", "see counting eu", .. stop, "inspect", "picture pipeline",
            "click Retry", "see workflow retry", "press Enter", "see sales-count-2-i0", .. stop,
        ]);
    }
}
