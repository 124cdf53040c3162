using System.Collections.Immutable;
using System.Text;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;

namespace ControlPlane.Controllers.Workflows;

/// <summary>Reads a step's outputs from the termination message of its first container (ADR 107).</summary>
internal static class StepOutputs
{
    // Just below the sizes at which agents truncate a message, so that a truncated one is always too large.
    private const int FileBytesMax = 4_000, PodBytesMax = 12_000;

    /// <exception cref="StepException">The file is too large or invalid, or does not match the declaration.</exception>
    public static ImmutableDictionary<string, string> Read(WorkflowStep step, Pod pod)
    {
        var file = pod.Status.ContainerStatuses.FirstOrDefault(status => status.Name == pod.Spec.Containers[0].Name)
            ?.State.Terminated?.Message ?? "";
        var limit = Math.Min(FileBytesMax, PodBytesMax / (pod.Spec.Containers.Length + pod.Spec.InitContainers.Length));
        if (Encoding.UTF8.GetByteCount(file) > limit) throw TooLarge("its outputs", limit);
        if (file.AsSpan().ContainsAny('\0', '\uFFFD')) throw Invalid("is not UTF-8 text; encode binary data in base64");
        var outputs = ImmutableDictionary.CreateBuilder<string, string>();
        foreach (var (name, value) in Parse(file.TrimStart('\uFEFF').Split('\n')))
        {
            if (!step.Outputs.Contains(name)) throw Invalid($"sets \"{Excerpt.Of(name, 63)}\"; declare it in outputs");
            if (!outputs.TryAdd(name, value)) throw Invalid($"sets {name} twice; write each output once");
        }

        return step.Outputs.FirstOrDefault(name => !outputs.ContainsKey(name)) is { } missing
            ? throw Invalid($"lacks {missing}; write the line {missing}=VALUE") : outputs.ToImmutable();
    }

    public static int SizeOf(ImmutableDictionary<string, string>? outputs) =>
        outputs?.Sum(output => output.Key.Length + Encoding.UTF8.GetByteCount(output.Value)) ?? 0;

    public static StepException TooLarge(string subject, int bytesMax) => new(
        "OutputsTooLarge", $"{subject} exceed the limit of {bytesMax} bytes; store the data, and pass its location");

    // NAME=VALUE, or NAME<<DELIMITER followed by lines and the delimiter.
    private static IEnumerable<(string Name, string Value)> Parse(string[] lines)
    {
        for (var index = 0; index < lines.Length; index++)
        {
            if (lines[index].EndsWith('\r')) throw Invalid($"has CRLF at line {index + 1}; end lines with LF alone");
            if (lines[index].Split("<<", 2) is [var block, var delimiter] && !block.Contains('='))
            {
                var end = Array.IndexOf(lines, delimiter, index + 1);
                if (end < 0) throw Invalid($"has an open block at line {index + 1}; end it with its delimiter");
                yield return (block, string.Join('\n', lines[(index + 1)..end]));
                index = end;
            }
            else if (lines[index].Split('=', 2) is [var name, var value])
            {
                yield return (name, value);
            }
            else if (lines[index].Length > 0)
            {
                throw Invalid($"is invalid at line {index + 1}; write NAME=VALUE or NAME<<DELIMITER");
            }
        }
    }

    private static StepException Invalid(string problem) => new("InvalidOutputs", $"$WORKFLOW_OUTPUTS {problem}");
}

/// <summary>Fails one step or item because of the data that it wrote or would receive.</summary>
internal sealed class StepException(string reason, string message) : Exception(message)
{
    public string Reason => reason;
}
