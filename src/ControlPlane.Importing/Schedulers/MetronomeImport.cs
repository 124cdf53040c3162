using System.Text.Json.Nodes;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Schedulers;

/// <summary>Converts a Metronome (DC/OS) job.</summary>
internal static class MetronomeImport
{
    public static ImportedJob Convert(SourceField job)
    {
        var pod = new ImportedPod(NameFor(job["id"].Required), job);
        var run = job["run"];
        var image = run["docker"].Or(run["ucr"]["image"]);
        var main = pod.AddContainer("main", image["image"].Or(image["id"]).Text);
        image["kind"].OneOf("docker");
        main.ReadCommand(run["cmd"], run["args"]);
        main.ReadResources(run, defaultCpus: 1);
        main.SetVariable("METRONOME_JOB_ID", job["id"].Text);
        main.ReadVolumes(run["volumes"], run["secrets"]);
        main.ReadSandbox(run, isDocker: run["docker"].Exists);
        main.ReadEnvironment(run["env"], run["secrets"]);
        main.SetUser(run["user"]);
        main.ReadImageOptions(image, run["secrets"]);
        if (run["ucr"]["privileged"].Flag == true) main.Json.Set("securityContext.privileged", true);
        var mode = main.HasImage ? run["networks"].Items.FirstOrDefault()?["mode"] : null;
        if (mode?.OneOf("host", "container", "container/bridge") is null or "host") pod.UseHostNetwork();
        pod.ReadConstraints(run["placement"]["constraints"]);
        pod.Spec.Set("terminationGracePeriodSeconds", run["taskKillGracePeriodSeconds"].Seconds);

        var isRestarted = run["restart"]["policy"].OneOf("NEVER", "ON_FAILURE") == "ON_FAILURE";
        var spec = Map(("backoffLimit", isRestarted ? int.MaxValue : 0), ("template", pod.ToTemplate("Never")));
        if (isRestarted && run["restart"]["activeDeadlineSeconds"] is { Seconds: > 0 } deadline)
        {
            deadline.Warn("also stops an attempt that is still running");
            spec["activeDeadlineSeconds"] = deadline.Seconds;
        }

        return new(job["id"], spec.ToJsonString(),
            job["dependencies"].Items.ConvertAll(one => one.IsObject ? one["id"] : one),
            job["schedules"].Items.ConvertAll(ScheduleOf), [job["description"], .. job["labels"].Members]);
    }

    private static JsonObject ScheduleOf(SourceField schedule) => Map(
        ("schedule", TaskFields.CronOf(schedule["cron"])),
        ("timeZone", JavaTimeZones.NameOf(schedule["timezone"].Or(schedule["timeZone"]).Text)),
        ("startingDeadlineSeconds", schedule["startingDeadlineSeconds"].Seconds ?? 900),
        ("concurrencyPolicy", schedule["concurrencyPolicy"].OneOf("Allow", "Forbid", "Replace") ?? "Allow"),
        ("suspend", schedule["enabled"].Flag == false));
}
