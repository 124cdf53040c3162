using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Schedules;
using ControlPlane.Apps.Engines;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Settings;

// The checks of the sections `databases` and `schedules`.
internal sealed partial record AppSettings
{
    private const string CronRule = "a cron expression such as \"0 3 * * *\"";

    private static void CheckDatabases(JsonNode? section)
    {
        CheckMap(section, "databases.", [.. DatabaseEngine.All.Select(engine => engine.Name)], hasFields: false);
        var variables = new HashSet<string> { "PORT" };
        foreach (var engine in DatabaseEngine.All.Where(engine => section?.AsObject().ContainsKey(engine.Name) == true))
        {
            var database = section![engine.Name];
            var prefix = $"databases.{engine.Name}.";
            if (database is not JsonObject)
            {
                throw Invalid(prefix[..^1], database, $"a mapping such as {{version: {engine.VersionExample}}}");
            }

            CheckMap(database, prefix, ["version", "image", "size", "cpu", "memory", "backup", "variable"]);
            if (!int.TryParse(database["version"]?.ToString(), out var version) || version < engine.VersionMin)
            {
                throw Invalid($"{prefix}version", database["version"],
                    $"a major version of {engine.VersionMin} or more, such as {engine.VersionExample}");
            }

            // It may have been quoted.
            database["version"] = version;
            foreach (var key in (string[])["size", "memory"])
            {
                if (database[key] is not { } bytes || Quantity.Parse(bytes.ToString()) != Quantity.Zero) continue;
                throw Invalid(prefix + key, bytes, "at least 1M, such as 512Mi");
            }

            if (!variables.Add(database.TextOrNull("variable") ?? engine.Variable))
            {
                throw new UserException($"{FileName}: {prefix}variable is taken; choose another name");
            }
        }
    }

    private static void CheckSchedules(JsonObject? section, IEnumerable<string> processes)
    {
        foreach (var (name, schedule) in section ?? [])
        {
            // With the app's name, it must fit the 52 characters of a CronJob's.
            var prefix = $"schedules.{Excerpt.Of(name, 60)}.";
            if (!IsAppName(name) || name.Length > 19)
            {
                throw new UserException($"{FileName}: the name of {prefix[..^1]} must be at most 19 lowercase "
                    + "letters, digits and hyphens, starting with a letter");
            }

            if (processes.Contains(name) || name is Procfile.Web or Procfile.Release or "run" or "build")
            {
                throw new UserException($"{FileName}: {prefix[..^1]} has the name of a process; rename it");
            }

            CheckMap(schedule, prefix, ["schedule", "command", "timeZone"]);
            if (schedule.At("schedule") is null) throw Invalid($"{prefix}schedule", null, CronRule);
            if (schedule.Text("command").Trim() == "")
            {
                throw Invalid($"{prefix}command", schedule.At("command"), "a shell command");
            }
        }
    }

    // Null if the key is not one of these sections'.
    private static (bool IsValid, string Expected)? CheckServiceField(string key, JsonNode value) => key switch
    {
        "version" => (true, ""),
        "image" => (value.Text() != "" && !value.Text().Any(char.IsWhiteSpace), "an image such as postgres:17"),
        "variable" => (VariableName().IsMatch(value.Text()), "a variable name such as DATABASE_URL"),
        "schedule" => (IsCron(value.Text()), CronRule),
        "backup" => (value.Flag() == false || IsCron(value.Text()), $"{CronRule}, or false"),
        "timeZone" => (value.Text() != "" && TimeZones.TryFind(value.Text(), out _), "a zone such as Europe/Paris"),
        _ => null,
    };

    // February 30 is valid, but never comes.
    private static bool IsCron(string text) => CronSchedule.TryParse(text, out var cron, out _)
        && cron.Next(DateTimeOffset.UnixEpoch, TimeZoneInfo.Utc) is not null;

    [GeneratedRegex(@"^[A-Za-z_][A-Za-z0-9_]*\z")]
    private static partial Regex VariableName();
}
