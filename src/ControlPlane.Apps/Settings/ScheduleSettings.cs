using System.Text.Json.Nodes;

namespace ControlPlane.Apps.Settings;

/// <summary>An entry of the Appfile's <c>schedules</c>.</summary>
internal sealed record ScheduleSettings(string Name, JsonNode? Document)
{
    public const string Section = "schedules";

    // With the app's name, it must fit the 52 characters of a CronJob's.
    private const int NameLengthMax = 19;

    public static readonly SettingRule[] Rules =
    [
        new("schedule", SettingRule.IsCron, SettingRule.CronExpected),
        SettingRule.Text("command"),

        // Only the server knows which zones exist. A dry run asks it before the build.
        new("timeZone", value => value.Text() != "", "a zone such as Europe/Paris") { Schema = SettingSchemas.Text },
        SettingRule.Count("retries"),
        SettingRule.Timeout("timeout"),
    ];

    /// <summary>A cron expression.</summary>
    public string Schedule => Document.Text("schedule");

    /// <summary>A shell command.</summary>
    public string Command => Document.Text("command");

    public string TimeZone => Document.TextOrNull("timeZone") ?? SettingDefaults.TimeZone;

    /// <summary>How often a run that has failed, or has lost its node, starts again. Null if it is not set.</summary>
    public long? Retries => Document.Number("retries");

    /// <summary>The time limit of a run with its retries. Null if it is not set.</summary>
    public long? TimeoutSeconds => SettingRule.TimeoutSecondsOf(Document.At("timeout"));

    public void Validate(IReadOnlyList<string> processes)
    {
        var path = $"{Section}.{Excerpt.Of(Name, 60)}";
        if (!AppName.IsValid(Name) || Name.Length > NameLengthMax)
        {
            throw SettingRule.Error($"the name of {path} must be at most {NameLengthMax} lowercase letters, digits "
                + "and hyphens, starting with a letter");
        }

        var isReserved = Name is Procfile.Web or Procfile.Release or ProcessSettings.Run or BuildSettings.Section;
        if (isReserved || processes.Contains(Name))
        {
            throw SettingRule.Error($"{path} has the name of a process; rename it");
        }

        SettingRule.Validate(Document, path, Rules);
        if (Schedule == "") throw SettingRule.Invalid($"{path}.schedule", null, SettingRule.CronExpected);
        if (Command.Trim() != "") return;
        throw SettingRule.Invalid($"{path}.command", Document.At("command"), "a shell command");
    }
}
