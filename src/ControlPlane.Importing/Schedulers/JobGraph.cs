using System.Text.Json.Nodes;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Schedulers;

/// <summary>A Chronos or Metronome job, before it is joined with the jobs that it depends on.</summary>
/// <param name="Spec">The spec of a Job in JSON, which takes a fraction of the memory of its nodes.</param>
/// <param name="Parents">The fields with the IDs of the jobs that it runs after.</param>
/// <param name="Schedules">For each schedule, the fields that CronJobs and Workflows share.</param>
/// <param name="Labels">The fields to keep as annotations.</param>
internal sealed record ImportedJob(
    SourceField Id, string Spec, List<SourceField> Parents, List<JsonObject> Schedules, List<SourceField> Labels)
{
    public string Name { get; } = NameFor(Id.Required);

    public bool IsDisabled { get; init; }
}

/// <summary>Joins dependent jobs into Workflows. A single job with a cron schedule becomes a CronJob.</summary>
internal static class JobGraph
{
    /// <summary>Returns the groups of jobs that are connected by dependencies.</summary>
    public static IEnumerable<List<ImportedJob>> Groups(List<ImportedJob> jobs)
    {
        var byId = jobs.ToLookup(job => job.Id.Required);
        var children = jobs.SelectMany(job => job.Parents, (job, parent) => (job, parent))
            .ToLookup(edge => edge.parent.Required, edge => edge.job);
        var seen = new HashSet<ImportedJob>();
        foreach (var first in jobs.Where(seen.Add))
        {
            List<ImportedJob> group = [first];
            for (var next = 0; next < group.Count; next++)
            {
                group.AddRange(group[next].Parents.SelectMany(parent => byId[parent.Required])
                    .Concat(children[group[next].Id.Required]).Where(seen.Add));
            }

            yield return [.. group.OrderBy(job => job.Parents.Count > 0)];
        }
    }

    /// <summary>Returns one object for each schedule of a group, named after its first job.</summary>
    public static IEnumerable<JsonObject> Convert(List<ImportedJob> group)
    {
        var root = group[0];
        var ids = group.Select(job => job.Id.Required).ToHashSet();
        if (group.Find(job => (job.Parents.Count == 0 || job.Schedules.Count > 0)
            && ScheduleOf(job) != ScheduleOf(root)) is { } other)
        {
            throw other.Id.Error($"dependencies connect it with {root.Id.Text}, but their schedules differ "
                + $"({ScheduleOf(other)} and {ScheduleOf(root)}); a Workflow has one, so make them equal");
        }

        var missing = group.SelectMany(job => job.Parents).Where(parent => !ids.Contains(parent.Required)).ToList();
        foreach (var parent in missing)
        {
            parent.LeaveOut($"the job {parent.Text} is not in the files, so the Workflow is suspended; add its file");
        }

        foreach (var job in group.Skip(1).Where(job => job.IsDisabled))
        {
            job.Id.Warn($"is disabled, so the whole Workflow {root.Name} is suspended");
        }

        foreach (var (index, schedule) in root.Schedules.DefaultIfEmpty([]).Index())
        {
            var spec = schedule.DeepClone().AsObject();
            var name = index == 0 ? root.Name : NameFor($"{root.Name}-{index + 1}");
            if (missing.Count > 0 || group.Exists(job => job.IsDisabled)) spec["suspend"] = true;
            var manifest = group.Count == 1 && spec.Text("schedule") is [not 'R', ..]
                ? NewManifest("batch/v1", "CronJob", name, spec.Set("jobTemplate.spec", JsonNode.Parse(root.Spec)))
                : NewManifest("controlplane.dev/v1", "Workflow", name, spec.Set("steps", ListOf(group.Select(StepOf))));
            foreach (var (job, label) in group.SelectMany(job => job.Labels, (job, label) => (job, label)))
            {
                manifest.Annotate(group.Count == 1 ? label.Name : $"{job.Name}/{label.Name}", label.Value, label);
            }

            yield return manifest;
        }

        JsonObject StepOf(ImportedJob job) => Map(("name", job.Name),
            ("after", Words(job.Parents.Except(missing).Select(parent => NameFor(parent.Required)))),
            ("job", JsonNode.Parse(job.Spec)));
    }

    private static string ScheduleOf(ImportedJob job) =>
        string.Join(", ", job.Schedules.Select(Fields.Show).DefaultIfEmpty("none"));
}
