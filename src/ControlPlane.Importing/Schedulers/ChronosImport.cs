using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Schedules;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Schedulers;

/// <summary>Converts a Chronos job.</summary>
internal static partial class ChronosImport
{
    private const long SecondsPerDay = 86_400;

    public static ImportedJob Convert(SourceField job)
    {
        var pod = new ImportedPod(NameFor(job["name"].Required), job);
        var container = job["container"];
        var main = pod.AddContainer("main", container["image"].Text);
        var isDocker = container["type"].OneOf("DOCKER", "MESOS") != "MESOS" && main.HasImage;
        ReadCommand(main, job);
        main.ReadResources(job, defaultCpus: 0.1m);
        main.SetVariable("CHRONOS_JOB_NAME", job["name"].Text);
        main.ReadVolumes(container["volumes"], job["secrets"]);
        main.ReadSandbox(job, isDocker);
        foreach (var variable in job["environmentVariables"].Items)
        {
            TaskFields.WarnOfMesosNames(variable);
            main.SetVariable(variable["name"].Required, variable["value"].Value);
        }

        main.SetUser(job["runAsUser"]);
        main.ReadImageOptions(container, job["secrets"]);
        if (main.HasImage && container["network"].OneOf("HOST", "BRIDGE", "USER") == "HOST")
        {
            pod.UseHostNetwork();
        }

        pod.ReadConstraints(job["constraints"]);
        job["owner"].LeaveOut("no mail is sent; add a step with when: AnyFailed");
        if (job["async"].Flag == true) job["async"].LeaveOut("the step ends when its command exits");
        if (job["softError"].Flag == true) job["softError"].LeaveOut("set when: AllEnded on the steps after it");
        var spec = Map(("backoffLimit", job["retries"].Integer ?? 2),
            ("activeDeadlineSeconds", job["maxCompletionTime"].Seconds is > 0 and var limit ? limit : null),
            ("template", pod.ToTemplate("Never")));
        List<JsonObject> schedules = job["schedule"].Text is null ? [] : [ScheduleOf(job)];
        return new(
            job["name"], spec.ToJsonString(), job["parents"].Items, schedules, [job["description"], job["ownerName"]])
        {
            IsDisabled = job["disabled"].Flag == true,
        };
    }

    private static void ReadCommand(ImportedContainer main, SourceField job)
    {
        var command = job["command"];
        var arguments = job["arguments"];
        main.ReadCommand(command, arguments);
        if (command.Text is not { } text) return;
        if (job["shell"].Flag == false)
        {
            main.Json.Remove("command");
            main.Json[main.HasImage ? "args" : "command"] = Words([text, .. arguments.Texts]);
        }
        else if (!EndsWithSimpleCommand().IsMatch(text.TrimEnd()))
        {
            arguments.LeaveOut("they cannot follow the end of this command; write them into it");
        }
        else if (arguments.Texts is [_, ..] words)
        {
            main.Json["command"] = Words(["/bin/sh", "-c", $"{text.TrimEnd()} \"$@\"", "sh", .. words]);
            if (!words.Exists(word => word.AsSpan().ContainsAny(" $`*;|&<>'\"\n"))) return;
            arguments.Warn("each is passed as one word; move those that the shell must interpret into command");
        }
    }

    private static JsonObject ScheduleOf(SourceField job)
    {
        if (!IsoDuration.TryParse(job["epsilon"].Text ?? "PT60S", out var late))
        {
            throw job["epsilon"].Invalid("must be an ISO 8601 duration, such as PT30M");
        }

        var schedule = job["schedule"].Required.Trim();
        if (schedule.Split('/') is [['R', _, ..], [_, ..], _])
        {
            job["schedule"].Warn("its runs count from its start, and those in the past are not made up for");
        }

        // Chronos keeps the time of day that the start has, and replaces its offset with the zone.
        var zone = JavaTimeZones.NameOf(job["scheduleTimeZone"].Text?.Trim());
        if (zone is not null) schedule = StartOffset().Replace(schedule, "");
        return Map(("schedule", schedule), ("timeZone", zone),
            ("startingDeadlineSeconds", (30 * late.Months + late.Days) * SecondsPerDay + late.Seconds),
            ("concurrencyPolicy", job["concurrent"].Flag == true ? "Allow" : "Forbid"));
    }

    [GeneratedRegex(@"(?<=\AR[^/]*/[^/]*T[0-9:.]+)(Z|[+-][0-9:]+)(?=/)")]
    private static partial Regex StartOffset();

    // After an operator or an assignment, the first argument would run as a command. A comment would swallow it.
    [GeneratedRegex(@"(\A|[;&|\n])[ \t]*(\w+=\S*[ \t]+)*[^\s;&|#=]+([ \t][^;&|#\n]*)?\z", RegexOptions.NonBacktracking)]
    private static partial Regex EndsWithSimpleCommand();
}
