using System.Text.Json.Nodes;
using ControlPlane.Agent.Runtimes.Simulation;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Simulation.Checking;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>A run that lists, fans out and merges. Checks that no item starts twice and no output is lost.</summary>
internal sealed class FanOutLedger(StepOutcomes outcomes)
{
    public const string RunName = "fan-out";

    private readonly Dictionary<string, Job> _started = [];

    /// <param name="jobSpec">Returns the spec of a Job that eventually succeeds.</param>
    public static string Document(Func<string> jobSpec)
    {
        return $$$"""
            {"metadata":{"name":"{{{RunName}}}"},"spec":{"steps":[
            {"name":"list","job":{{{Writing("v=[1,2,3]")}}},"outputs":["v"]},
            {"name":"each","job":{{{Writing("v=r$(WORKFLOW_ITEM)")}}},"outputs":["v"],
            "forEach":{"step":"list","output":"v","parallelism":2},"after":["list"]},
            {"name":"merge","job":{{{Writing("")}}},"after":["each"],
            "inputs":[{"name":"ALL","step":"each","output":"v"}]}]}}
            """;

        string Writing(string outputs)
        {
            var job = JsonNode.Parse(jobSpec())!;
            job["completions"] = 1;
            job["parallelism"] = 1;
            job["ttlSecondsAfterFinished"] = 0;
            job.Object("template", "metadata", "annotations")![SimulatedRuntime.MessageAnnotation] = outputs;
            return job.ToJsonString();
        }
    }

    public void Check(WorkflowRun run) => Require(
        !run.IsFinished || (run.Status.Phase == "Succeeded" && _started.Count == 5),
        $"ended after {_started.Count} of 5 Jobs: {run.Status.Message}");

    public void Check(Job job, bool isNew)
    {
        var variables = job.Spec.Template.Spec.Containers[0].Env.ToDictionary(one => one.Name, one => one.Value);
        var work = $"{variables["WORKFLOW_STEP"]} {variables.GetValueOrDefault("WORKFLOW_ITEM")}";
        Require(!isNew || !_started.ContainsKey(work), $"starts {work} twice");
        _started[work] = job;
        if (!isNew) return;
        Require(_started.Values.Count(one => !outcomes.HasOutcome(one)) <= 2, "exceeds its parallelism");
        if (variables["WORKFLOW_STEP"] != "merge") return;
        Require(variables["ALL"] == """["r1","r2","r3"]""", $"merges {variables["ALL"]}");
    }

    private static void Require(bool holds, string violation) =>
        Guarantee.That(holds, violation, static text => $"{RunName} {text}");
}
