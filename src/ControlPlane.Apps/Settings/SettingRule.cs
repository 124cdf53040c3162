using System.Text.Json.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schedules;

namespace ControlPlane.Apps.Settings;

/// <summary>A key of a mapping in the Appfile, and the values that it accepts. Null counts as absent.</summary>
/// <param name="Expected">Completes the message "it must be …".</param>
internal sealed record SettingRule(string Key, Func<JsonNode, bool> Accepts, string Expected)
{
    public const string BytesExpected = "at least 1M, such as 512Mi";
    public const string CronExpected = "a cron expression such as \"0 3 * * *\"";
    public const string PathExpected = "a path that starts with /";

    private const string FieldKey = "field";

    /// <summary>The value's JSON Schema, which may accept more than <see cref="Accepts"/>.</summary>
    public string Schema { get; init; } = "{}";

    /// <summary>For a value that the caller validates.</summary>
    public static SettingRule Any(string key) => new(key, _ => true, "");

    public static SettingRule Mapping(string key) => new(key, value => value is JsonObject, "a mapping");

    public static SettingRule Text(string key) =>
        new(key, value => value.TextOrNull() is not null, "a string") { Schema = SettingSchemas.Text };

    public static SettingRule Count(string key) =>
        new(key, value => value.Number() is >= 0 and <= int.MaxValue, "an integer of 0 or more")
        {
            Schema = SettingSchemas.Count,
        };

    public static SettingRule Names(string key) =>
        new(key, value => value is JsonArray list && list.All(item => item.Text().Length > 0), "a list of names")
        {
            Schema = SettingSchemas.Names,
        };

    public static SettingRule Cpu(string key) =>
        new(key, IsCpu, "a quantity such as 250m") { Schema = SettingSchemas.Quantity };

    public static SettingRule Bytes(string key) =>
        new(key, IsBytes, BytesExpected) { Schema = SettingSchemas.Quantity };

    public static SettingRule Backup(string key) =>
        new(key, value => value.Flag() == false || IsCron(value), $"{CronExpected}, or false")
        {
            Schema = SettingSchemas.TextOrFalse,
        };

    public static SettingRule Timeout(string key) =>
        new(key, value => TimeoutSecondsOf(value) is not null, "a duration from 1s to 720h, such as 2h")
        {
            Schema = SettingSchemas.Text,
        };

    /// <summary>Returns null unless the value satisfies <see cref="Timeout"/>.</summary>
    public static long? TimeoutSecondsOf(JsonNode? value) =>
        Durations.TryParse(value.Text(), out var time) && time is { TotalSeconds: >= 1, TotalHours: <= 720 }
            ? (long)Math.Ceiling(time.TotalSeconds) : null;

    // February 30 is valid, but never comes.
    public static bool IsCron(JsonNode value) => CronSchedule.TryParse(value.Text(), out var cron, out _)
        && cron.Next(DateTimeOffset.UnixEpoch, TimeZoneInfo.Utc) is not null;

    /// <summary>Requires a mapping whose keys all have a rule and satisfy it, or null.</summary>
    /// <param name="path">Of the mapping, such as <c>processes.web</c>. Empty for the root.</param>
    /// <exception cref="UserException">The message names the first invalid field.</exception>
    public static void Validate(JsonNode? node, string path, IReadOnlyList<SettingRule> rules)
    {
        if (node is null) return;
        if (node is not JsonObject mapping) throw Invalid(path == "" ? "the content" : path, node, "a mapping");
        var prefix = path == "" ? "" : $"{path}.";
        foreach (var (key, value) in mapping)
        {
            var rule = rules.FirstOrDefault(one => one.Key == key)
                ?? throw Error($"{prefix}{Excerpt.Of(key, 60)} is unknown; "
                    + $"use one of: {string.Join(", ", rules.Select(one => one.Key))}", prefix + key);
            if (value is not null && !rule.Accepts(value)) throw Invalid(prefix + key, value, rule.Expected);
        }
    }

    public static UserException Invalid(string path, JsonNode? value, string expected) =>
        Error($"{path} is {Excerpt.Of(Fields.Show(value), 60)}; it must be {expected}", path);

    /// <param name="field">The path whose line <see cref="Appfile.Read"/> adds to the message.</param>
    public static UserException Error(string message, string? field = null) =>
        new($"{Appfile.FileName}: {message}") { Data = { [FieldKey] = field } };

    /// <summary>Returns the field that was passed to <see cref="Error"/>, or null.</summary>
    public static string? FieldOf(UserException error) => error.Data[FieldKey] as string;

    private static bool IsCpu(JsonNode value) =>
        Quantity.TryParse(value.ToString(), out var cores) && cores >= Quantity.Zero;

    // 512 and Docker's 512m are valid quantities, but mean 512 bytes and half a byte.
    private static bool IsBytes(JsonNode value) => Quantity.TryParse(value.ToString(), out var bytes)
        && (bytes == Quantity.Zero || bytes >= Quantity.Parse("1M"));
}
