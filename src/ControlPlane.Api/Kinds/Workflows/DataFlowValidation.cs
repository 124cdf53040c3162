using System.Text;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Workflows;

/// <summary>Validates parameters, inputs, outputs and fan-outs, and the references between them.</summary>
internal static class DataFlowValidation
{
    private const int NamesMax = 64, NameLengthMax = 63, ParameterBytesMax = 16 * 1024;

    /// <param name="graph">The names and dependencies of the steps, which must be valid.</param>
    public static void Check(ObjectCheck spec, List<WorkflowStep> graph)
    {
        var parameters = spec.ChildOrEmpty("parameters");
        var names = parameters.Value.Select(entry => entry.Key).ToList();
        if (names.Sum(name => name.Length + Encoding.UTF8.GetByteCount(parameters.Text(name))) > ParameterBytesMax)
        {
            spec.TooLong("parameters", ParameterBytesMax);
            return;
        }

        foreach (var name in names)
        {
            CheckName(spec, "parameters", name);
            if (parameters.Text(name).Contains('\0')) parameters.Invalid(name, "must not contain NUL; use base64");
        }

        foreach (var step in spec.Items("steps"))
        {
            step.AtMost("inputs", NamesMax);
            step.AtMost("outputs", NamesMax);
            if (spec.HasErrors) return;
            if (step.Count("outputs") > 0) CheckOutputs(step);
            if (step.Count("inputs") == 0 && !step.Has("forEach")) continue;
            var ancestors = StepOrder.Ancestors(graph, step.Text("name"));
            var earlier = spec.Items("steps").Where(other => ancestors.Contains(other.Text("name")))
                .ToDictionary(other => other.Text("name"));
            CheckInputs(step, names, earlier);
        }
    }

    private static void CheckOutputs(ObjectCheck step)
    {
        step.Unique("outputs");
        foreach (var name in step.Value.Texts("outputs")) CheckName(step, "outputs", name);
        if (step.Number("job", "completions") is not (null or 1) || step.Number("job", "parallelism") > 1)
        {
            step.Forbidden("outputs", "requires a job with one pod; replace completions and parallelism with forEach");
        }
    }

    private static void CheckInputs(ObjectCheck step, List<string> parameters, Dictionary<string, ObjectCheck> earlier)
    {
        var variables = step.Items("inputs").Select(input => input.Text("name")).ToList();
        if (step.Child("forEach") is { } fanOut)
        {
            CheckOutputReference(fanOut, earlier);
            fanOut.Positive("parallelism");
            variables.Add("WORKFLOW_ITEM");
        }

        var pod = step.ChildOrEmpty("job", "template", "spec");
        var own = pod.Items("initContainers").Concat(pod.Items("containers"))
            .SelectMany(container => container.Items("env"), (_, variable) => variable.Text("name")).ToHashSet();
        step.UniqueBy("inputs", "name");
        foreach (var input in step.Items("inputs"))
        {
            var name = input.Text("name");
            CheckName(input, "name", name);
            if (name.StartsWith("WORKFLOW_", StringComparison.Ordinal) || own.Contains(name))
            {
                input.Invalid("name", "must not start with WORKFLOW_ or be in a container's env; choose another name");
            }

            if (!input.Has("parameter")) CheckOutputReference(input, earlier);
            else if (input.Has("step") || input.Has("output")) input.Forbidden("parameter", "excludes step and output");
            else CheckReference(input, "parameter", parameters, "declare it in spec.parameters");
        }

        // The agent would paste the value into a command, where a shell could execute it.
        var manifest = pod.Value.ToJsonString().Replace("$$", "");
        foreach (var name in variables.Where(name => manifest.Contains($"$({name})")))
        {
            step.Forbidden("job", $"$({name}) would turn data into manifest text; read it as a variable: \"${name}\"");
        }
    }

    private static void CheckOutputReference(ObjectCheck reference, Dictionary<string, ObjectCheck> earlier)
    {
        CheckReference(reference, "step", [.. earlier.Keys], "list it in after");
        if (earlier.GetValueOrDefault(reference.Text("step")) is not { } source) return;
        CheckReference(reference, "output", [.. source.Value.Texts("outputs")], "declare it in that step's outputs");
    }

    private static void CheckReference(ObjectCheck owner, string field, List<string> known, string remedy)
    {
        if (!owner.Require(field) || known.Contains(owner.Text(field))) return;
        var choices = known.Count == 0 ? "" : $", or use one of: {Excerpt.Of(string.Join(", ", known), 200)}";
        owner.Invalid(field, $"unknown {field}; {remedy}{choices}");
    }

    private static void CheckName(ObjectCheck owner, string field, string name)
    {
        if (name.Length is 0 or > NameLengthMax || char.IsAsciiDigit(name[0])
            || !name.All(character => char.IsAsciiLetterOrDigit(character) || character == '_'))
        {
            owner.Invalid(field, name, $"must be 1 to {NameLengthMax} letters, digits or '_', with no leading digit");
        }
    }
}
