using System.Text.Json;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.Jobs;

/// <summary>A job whose results a task gets before it starts, written as <c>NAME@UID</c> (ADR 246).</summary>
/// <param name="Uid">That of the Job named <paramref name="Name"/>. Empty until admission has pinned it.</param>
internal sealed record TaskSource(string Name, string Uid)
{
    /// <summary>Where agents get the files of their pods.</summary>
    public const string Path = "/controlplane/v1/task-files";

    /// <summary>On a pod or template: the job whose last run of this index it continues.</summary>
    public const string Resume = "controlplane.dev/resume";

    /// <summary>The value of <see cref="Resume"/> in a template that means the pod's own Job.</summary>
    public const string OwnJob = "true";

    /// <summary>On a pod or template: <c>VOLUME=SOURCE</c> for each <c>emptyDir</c> to fill, with commas.</summary>
    public const string Inputs = "controlplane.dev/inputs";

    /// <summary>On a pod that resumes: the nodes that may have its last files, with commas.</summary>
    public const string LastNodes = "controlplane.dev/last-nodes";

    /// <summary><c>true</c> on the nodes whose agent honors these annotations.</summary>
    public const string NodeLabel = "controlplane.dev/task-files";

    public static TaskSource Parse(string text) =>
        text.Split('@', 2) is [var name, var uid] ? new(name, uid) : new(text, "");

    public static TaskSource? ResumedBy(ObjectMeta pod) =>
        pod.Annotations?.GetValueOrDefault(Resume) is { } text ? Parse(text) : null;

    /// <summary>Returns the sources by volume name. An entry without a volume has an empty key.</summary>
    public static Dictionary<string, TaskSource> ParseInputs(string? text)
    {
        var inputs = new Dictionary<string, TaskSource>();
        foreach (var entry in (text ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries))
        {
            var parts = entry.Split('=', 2);
            inputs[parts.Length == 2 ? parts[0] : ""] = Parse(parts[^1]);
        }

        return inputs;
    }

    public static Dictionary<string, TaskSource> InputsOf(Job job) => ParseInputs(AnnotationOf(job, Inputs));

    public static bool Resumes(Job job) => AnnotationOf(job, Resume) is not null;

    public static string FormatInputs(IEnumerable<KeyValuePair<string, TaskSource>> inputs) =>
        string.Join(',', inputs.Select(input => $"{input.Key}={input.Value}"));

    /// <summary>Returns the pinned Job and its retries, oldest first, or nothing if that Job is gone.</summary>
    /// <param name="jobs">Those of the task's namespace.</param>
    public List<Job> AttemptsIn(IEnumerable<Job> jobs)
    {
        var named = jobs.Where(job => job.Metadata.Name == Name || IsRetry(job)).ToList();
        if (!named.Exists(job => job.Metadata.Uid == Uid)) return [];
        return [.. named.OrderBy(RetryOf)];

        bool IsRetry(Job job) => JobMarkers.NameOf(job.Metadata) == Name && RetryOf(job) > 0;

        static int RetryOf(Job job) => JobMarkers.NumberIn(job.Metadata, JobMarkers.Retry) ?? 0;
    }

    public override string ToString() => Uid.Length == 0 ? Name : $"{Name}@{Uid}";

    private static string? AnnotationOf(Job job, string name) =>
        job.Spec.Template.Raw.TryGetProperty("metadata", out var metadata) && metadata.ValueKind == JsonValueKind.Object
        && metadata.TryGetProperty("annotations", out var annotations) ? annotations.TextOrNull(name) : null;
}
