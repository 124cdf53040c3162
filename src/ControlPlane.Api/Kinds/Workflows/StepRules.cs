using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Workflows;

/// <summary>The rules for <c>spec.steps</c>, which Workflows and their runs share.</summary>
internal abstract class StepRules(int nameLengthMax) : KindRules(hasStatus: true, hasGeneration: true)
{
    // A run holds all steps, and is rewritten whenever one starts or ends.
    private const int StepsMax = 200;

    public override string PodTemplatePath => "spec.steps[].job.template";

    public override void Default(JsonObject document)
    {
        foreach (var step in document.Items("spec", "steps"))
        {
            step.DefaultText("when", "AllSucceeded");
            if (step.Object("job") is not { } job) continue;
            job.Object("template", "spec")?.DefaultText("restartPolicy", "Never");
            JobSpecDefaults.ApplyToTemplates(job);
        }
    }

    internal override void Check(ObjectCheck document)
    {
        document.Child("metadata")?.AtMost("name", nameLengthMax);
        var spec = document.ChildOrEmpty("spec");
        if (spec.Count("steps") == 0) spec.Required("steps", "list at least one step with a name and a job");
        spec.AtMost("steps", StepsMax);
        if (spec.Count("steps") > StepsMax) return;
        spec.UniqueBy("steps", "name");
        var steps = spec.Value.Items("steps")
            .Select(step => new WorkflowStep { Name = step.Text("name"), After = [.. step.Texts("after")] }).ToList();
        var names = steps.ConvertAll(step => step.Name);
        foreach (var step in spec.Items("steps")) CheckStep(step, names);
        if (!spec.HasErrors && StepOrder.FindCycle(steps) is { } cycle)
        {
            spec.Items("steps").First(step => step.Text("name") == cycle[0]).Invalid("after", cycle[1],
                $"the steps form a cycle ({string.Join(" after ", cycle)}); remove one of these dependencies");
        }

        if (!spec.HasErrors) DataFlowValidation.Check(spec, steps);
    }

    private static void CheckStep(ObjectCheck step, List<string> names)
    {
        step.RequireSyntax("name", ObjectNames.Dns1123LabelProblem);
        step.AtMost("after", StepsMax);
        if (step.Value.Texts("after").Take(StepsMax).FirstOrDefault(name => !names.Contains(name)) is { } unknown)
        {
            step.Invalid("after", unknown,
                $"there is no such step; use one of: {Excerpt.Of(string.Join(", ", names), 200)}");
        }

        if (step.Text("when") == "AnyFailed" && step.Count("after") == 0)
        {
            step.Required("after", "with when: AnyFailed, list the steps whose failure starts this one");
        }

        if (step.Child("job") is not { } job) step.Required("job", "set it to the spec of a Job");
        else JobSpecValidation.ValidateTemplate(job);
    }
}
