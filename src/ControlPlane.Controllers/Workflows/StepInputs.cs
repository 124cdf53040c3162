using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using ControlPlane.Api.Kinds.Workflows;

namespace ControlPlane.Controllers.Workflows;

/// <summary>Resolves what a step receives from the parameters and the recorded results of its run.</summary>
internal static class StepInputs
{
    // Linux limits one environment variable to 128 KiB.
    private const int BytesMax = 120_000;

    /// <summary>Returns environment variables. Omits the outputs of steps that did not succeed.</summary>
    /// <exception cref="StepException">They are too large.</exception>
    public static List<(string Name, string Value)> Of(WorkflowRun run, WorkflowStep step, int? index)
    {
        var variables = new List<(string Name, string Value)>();
        foreach (var input in step.Inputs)
        {
            var value = input.Parameter is { Length: > 0 } name
                ? run.Spec.Parameters?.GetValueOrDefault(name) : OutputOf(run, input.Step!, input.Output!);
            if (value is not null) variables.Add((input.Name, value));
        }

        if (index is { } position)
        {
            variables.Add(("WORKFLOW_ITEM", ItemsOf(run, step.ForEach!)[position]));
            variables.Add(("WORKFLOW_ITEM_INDEX", $"{position}"));
        }

        if (step.When is "AnyFailed" or "AllEnded")
        {
            var failed = run.Status.Steps.Where(other => other.Phase == WorkflowPhase.Failed)
                .Select(other => other.Name)
                .Intersect(StepOrder.Ancestors(run.Spec.Steps, step.Name));
            variables.Add(("WORKFLOW_FAILED_STEPS", string.Join(' ', failed)));
        }

        return variables.Sum(variable => Encoding.UTF8.GetByteCount(variable.Value)) > BytesMax
            ? throw StepOutputs.TooLarge("its inputs", BytesMax) : variables;
    }

    /// <summary>Returns the items of a list: strings without their quotes, and other values as JSON.</summary>
    /// <exception cref="StepException">The output is not a list.</exception>
    public static List<string> ItemsOf(WorkflowRun run, WorkflowFanOut source)
    {
        try
        {
            var items = JsonElement.Parse(OutputOf(run, source.Step, source.Output) ?? "").EnumerateArray()
                .Select(item => item.ValueKind == JsonValueKind.String ? item.GetString()! : item.GetRawText())
                .ToList();
            return items.Exists(item => item.Contains('\0')) ? throw Invalid("contains NUL; use base64") : items;
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            throw Invalid("is not a JSON array; write one such as [\"a\",\"b\"]");
        }

        StepException Invalid(string problem) =>
            new("InvalidList", $"output {source.Output} of step {source.Step} {problem}");
    }

    private static string? OutputOf(WorkflowRun run, string step, string output)
    {
        var status = run.Status.Steps.First(other => other.Name == step);
        if (run.Spec.Steps.First(other => other.Name == step).ForEach is null || status.StartTime is null)
        {
            return status.Outputs?.GetValueOrDefault(output);
        }

        var values = run.Status.Items.Where(item => item.Name == step)
            .Select(item => item.Outputs?.GetValueOrDefault(output) is { } value
                ? $"\"{JsonEncodedText.Encode(value, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"" : "null");
        return $"[{string.Join(',', values)}]";
    }
}
