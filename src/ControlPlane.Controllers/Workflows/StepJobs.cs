using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Workflows;

namespace ControlPlane.Controllers.Workflows;

/// <summary>Names and builds the Job of a step.</summary>
internal static class StepJobs
{
    /// <summary>Keeps a Job, and a pod with outputs, until its run has recorded the result.</summary>
    public const string Finalizer = "controlplane.dev/step-tracking";

    // The host names of an indexed Job's pods add the index, and must fit in 63 characters.
    private const int NameLengthMax = 56;
    private const int HashLength = 10;

    // The API stores no larger object.
    private const int SizeMaxBytes = 1536 * 1024;

    // {"name":"","value":""},
    private const int VariableOverheadBytes = 23;

    /// <summary>
    /// Returns RUN-STEP-ATTEMPT[-iINDEX]. A name that is too long ends in a hash, and so does one whose dots had to be
    /// replaced for an indexed Job.
    /// </summary>
    public static string NameOf(WorkflowRun run, WorkflowStep step, int? index = null)
    {
        var name = $"{run.Metadata.Name}-{step.Name}-{run.Spec.Attempt}{(index is null ? "" : $"-i{index}")}";
        var valid = name.Contains('.') && SpecOf(step).Text("completionMode") == "Indexed"
            ? name.Replace('.', '-') : name;
        if (valid == name && name.Length <= NameLengthMax) return name;
        return valid[..Math.Min(valid.Length, NameLengthMax - HashLength)]
            + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)))[..HashLength];
    }

    public static long? DeadlineSecondsOf(WorkflowStep step) => SpecOf(step).Number("activeDeadlineSeconds");

    /// <summary>Checks a Job's size without building it. Every container gets a copy of the inputs.</summary>
    /// <exception cref="StepException">The Job could not be stored.</exception>
    public static void CheckSize(WorkflowStep step, List<(string Name, string Value)> inputs)
    {
        var pod = SpecOf(step).Object("template", "spec");
        long containerCount = pod.Count("containers") + pod.Count("initContainers");
        var inputBytes = inputs.Sum(input => input.Name.Length + input.Value.Length + VariableOverheadBytes);
        if (containerCount * inputBytes <= SizeMaxBytes) return;
        throw new StepException("JobTooLarge", $"{inputBytes} bytes of inputs in each of {containerCount} containers "
            + $"exceed a Job's limit of {SizeMaxBytes} bytes; store the data, and pass its location");
    }

    public static JsonObject Build(
        WorkflowRun run, WorkflowStep step, string name, IEnumerable<(string Name, string Value)> inputs)
    {
        var job = JobTemplate.Empty.ToJobDocument(run.Metadata.Namespace!, name, OwnerReference.To(run));
        job.Metadata().SetTexts("finalizers", [Finalizer]);
        job["spec"] = SpecOf(step);
        var pod = job.ObjectOrNew("spec").ObjectOrNew("template");
        var labels = pod.Metadata().ObjectOrNew("labels");
        labels[WorkflowRun.Label] = run.Metadata.Name;
        labels[WorkflowRun.StepLabel] = step.Name;
        (string Name, string Value)[] variables =
        [
            ("WORKFLOW_SCHEDULED_TIME", Timestamps.Format(run.Spec.ScheduledTime ?? run.Metadata.CreationTimestamp)),
            ("WORKFLOW_ATTEMPT", $"{run.Spec.Attempt}"),
            ("WORKFLOW_STEP", step.Name),
            ("WORKFLOW_RUN", run.Metadata.Name),
            // The agent expands $(NAME) in a value, and turns $$ into $.
            .. inputs.Select(input => (input.Name, input.Value.Replace("$", "$$"))),
        ];
        if (step.Outputs.Length > 0)
        {
            pod.Metadata().SetTexts("finalizers", [.. pod.Texts("metadata", "finalizers"), Finalizer]);
            var main = pod.Items("spec", "containers").First();
            // Host processes lack the default path. Their /tmp is private, whereas a mount point elsewhere would be
            // shared by all agents of the host, and removed by one while the pods of another use it.
            if (main.Text("terminationMessagePath") is "" or "/dev/termination-log")
            {
                main["terminationMessagePath"] = "/tmp/.workflow/outputs";
            }

            variables = [.. variables, ("WORKFLOW_OUTPUTS", main.Text("terminationMessagePath"))];
        }

        foreach (var container in pod.Items("spec", "initContainers").Concat(pod.Items("spec", "containers")))
        {
            var own = container.Items("env").Select(variable => variable.Text("name")).ToHashSet();
            foreach (var variable in variables.Where(variable => !own.Contains(variable.Name)))
            {
                // Insert it first, so that the container's own variables can refer to it.
                (container["env"] ??= new JsonArray()).AsArray()
                    .Insert(0, new JsonObject { ["name"] = variable.Name, ["value"] = variable.Value });
            }
        }

        return job;
    }

    private static JsonObject? SpecOf(WorkflowStep step) =>
        step.Job is JsonElement spec ? JsonObject.Create(spec) : null;
}
