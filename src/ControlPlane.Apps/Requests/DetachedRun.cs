using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Requests;

/// <summary>Starts a command, process or schedule of the current release as a Job, which needs no client.</summary>
internal static class DetachedRun
{
    /// <summary>Also bounds the pod of an attached client that was killed.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromHours(24);

    // How long its result can be looked up.
    private static readonly TimeSpan JobRetention = TimeSpan.FromDays(7);

    public static string CommandOf(AppVersion version, string name) =>
        version.Processes.GetValueOrDefault(name) ?? version.Settings.FindSchedule(name)?.Command ?? name;

    /// <returns>The Job's name.</returns>
    public static async Task<string> StartAsync(AppStore store, string[] words, CancellationToken stop)
    {
        var version = (await store.CurrentAsync(stop)).Version;
        var isSchedule = words is [var name] && version.Settings.FindSchedule(name) is not null;
        var process = isSchedule ? words[0] : ProcessSettings.Run;
        var command = words is [var line] ? CommandOf(version, line)
            : string.Join(' ', words.Select(word => $"'{word.Replace("'", @"'\''")}'"));
        var job = store.NewObject(Job.Resource, "");
        job.Metadata().Remove("name");
        job.Metadata()["generateName"] = $"{version.NameOf(process)}-";
        var template = version.OneOffTemplate(process, command);
        DefaultDeadline.Mark(template);
        job["spec"] = new JsonObject
        {
            // A data fix that failed halfway needs a person, not a retry.
            ["backoffLimit"] = 0,
            ["activeDeadlineSeconds"] = (long)Lifetime.TotalSeconds,
            ["ttlSecondsAfterFinished"] = (long)JobRetention.TotalSeconds,
            ["template"] = template,
        };
        return (await store.CreateAsync(Job.Resource, job, stop)).Name;
    }
}
