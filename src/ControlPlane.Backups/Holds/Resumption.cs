using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Schedules;

namespace ControlPlane.Backups.Holds;

/// <summary>Lets a restored cluster take the place of its original, without repeating its work (ADR 263).</summary>
internal sealed class Resumption(IResourceClient client, CancellationToken stop)
{
    /// <summary>Ends the <see cref="ClusterHold"/>. Can be repeated after a failure.</summary>
    /// <param name="keepsSchedules">Whether the <see cref="ScheduleHold"/> stays.</param>
    public async Task RunAsync(bool keepsSchedules)
    {
        // First, so that no cache shows the end of the hold without it. The backup may have that of an earlier restore.
        var marker = new JsonObject();
        marker.Metadata()["name"] = RestoredWork.Key.Name;
        await client.DeleteIfExistsAsync(RestoredWork.Key, stop);
        await client.CreateAsync<ConfigMap>(RestoredWork.Key.Namespace, marker, stop);

        var data = new JsonObject { [ClusterHold.ScopeKey] = null };
        await client.MergePatchAsync(ClusterHold.Key, new JsonObject { ["data"] = data }, stop);
        if (!keepsSchedules) await client.DeleteIfExistsAsync(ClusterHold.Key, stop);
    }

    /// <summary>Returns each schedule that has a slot due, with the first such slot.</summary>
    public async Task<List<(string Name, string Slot)>> FindPassedSlotsAsync(DateTimeOffset now)
    {
        var passed = new List<(string, string)>();
        foreach (var cronJob in await client.ListAsync<CronJob>(ListQuery.All, stop))
        {
            if (cronJob.Spec.Suspend == true || !TimeZones.TryFind(cronJob.Spec.TimeZone, out var zone)) continue;
            if (!CronSchedule.TryParse(cronJob.Spec.Schedule, out var schedule, out _)) continue;
            Add("cronjob", cronJob.Metadata, CronClock.Of(cronJob, schedule, zone), cronJob.Status.LastScheduleTime);
        }

        foreach (var workflow in await client.ListAsync<Workflow>(ListQuery.All, stop))
        {
            Add("workflow", workflow.Metadata, workflow.CreateClock(), workflow.Status.LastScheduleTime);
        }

        return passed;

        void Add(string kind, ObjectMeta owner, CronClock? clock, DateTimeOffset? last)
        {
            if (clock?.Next(last ?? owner.CreationTimestamp) is not { } first || first > now) return;
            passed.Add(($"{kind} {owner.Namespace}/{owner.Name}", clock.Show(first)));
        }
    }

    /// <summary>Returns the Jobs that wait for a person, as NAMESPACE/NAME.</summary>
    public async Task<List<string>> FindSuspendedJobsAsync()
    {
        var jobs = await client.ListAsync<Job>(new ListQuery(null, RestoredWork.SuspendedLabel), stop);
        return jobs.FindAll(job => job.Spec.Suspend == true)
            .ConvertAll(job => $"{job.Metadata.Namespace}/{job.Metadata.Name}");
    }
}
