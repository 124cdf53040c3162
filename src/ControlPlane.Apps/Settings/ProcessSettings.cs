using System.Text.Json.Nodes;
using ControlPlane.Api.Rules;

namespace ControlPlane.Apps.Settings;

/// <summary>An entry of the Appfile's <c>processes</c>.</summary>
/// <param name="Document">Null if the process has no entry.</param>
internal sealed record ProcessSettings(JsonObject? Document)
{
    public const string Section = "processes";

    /// <summary>The entry for the pods of <c>app run</c>.</summary>
    public const string Run = "run";

    private static readonly SettingRule[] JobRules =
        [SettingRule.Cpu("cpu"), SettingRule.Bytes("memory"), SettingRule.Mapping("volumes")];

    public static readonly SettingRule[] ReleaseRules = [.. JobRules, SettingRule.Timeout("timeout")];

    public static readonly SettingRule[] WorkerRules = [.. JobRules, SettingRule.Count("replicas")];

    public static readonly SettingRule[] WebRules =
    [
        .. WorkerRules,
        new("health", value => value.Text().StartsWith('/') || value.Flag() == false,
            $"{SettingRule.PathExpected}, or false"),
        new("drain", value => SecondsOf(value) is not null, "a duration from 1s to 1h, such as 90s"),
    ];

    public bool IsDeclared => Document is not null;

    public string CpuRequest => Document.At("cpu")?.ToString() ?? SettingDefaults.CpuRequest;

    public string? MemoryLimit => Document.At("memory")?.ToString();

    /// <summary>Null to leave the number to <c>app scale</c>.</summary>
    public long? Replicas => Document.Number("replicas");

    /// <summary>The path of the readiness probe, or null for a TCP probe.</summary>
    public string? HealthPath => Document.TextOrNull("health");

    /// <summary>Whether new pods get no HTTP request: <c>health: false</c>.</summary>
    public bool IsCheckDisabled => Document.Flag("health") == false;

    /// <summary>How long an old pod keeps running before it gets SIGTERM, or null for the default.</summary>
    public long? DrainSeconds => SecondsOf(Document.At("drain"));

    /// <summary>How long a migration may run, or null for the default.</summary>
    public long? TimeoutSeconds => SettingRule.TimeoutSecondsOf(Document.At("timeout"));

    public IReadOnlyList<VolumeSettings> Volumes =>
        [.. (Document.Object("volumes") ?? []).Select(entry => new VolumeSettings(entry.Key, entry.Value))];

    public static void ValidateSection(
        JsonObject? section, IReadOnlyList<string> processes, IReadOnlyList<string> schedules)
    {
        string[] names = [.. processes, .. schedules, Run];
        SettingRule.Validate(section, Section, [.. names.Select(SettingRule.Any)]);
        foreach (var (name, entry) in section ?? [])
        {
            var path = $"{Section}.{name}";
            SettingRule.Validate(entry, path, RulesOf(name));
            var settings = new ProcessSettings(entry as JsonObject);
            foreach (var volume in settings.Volumes) volume.Validate(path);
            if (settings is not { DrainSeconds: not null, Volumes.Count: > 0, Replicas: null or < 2 }) continue;
            throw SettingRule.Error($"{path}.drain would keep a process with a volume down for that long; remove it");
        }

        SettingRule[] RulesOf(string name)
        {
            if (name == Procfile.Web) return WebRules;
            if (name == Procfile.Release) return ReleaseRules;
            return schedules.Contains(name) ? JobRules : WorkerRules;
        }
    }

    public bool HasSameCpu(ProcessSettings other) => HasSame("cpu", other);

    public bool HasSameMemory(ProcessSettings other) => HasSame("memory", other);

    public bool HasSameVolumes(ProcessSettings other) => HasSame("volumes", other);

    private static long? SecondsOf(JsonNode? value) =>
        Durations.TryParse(value.Text(), out var time) && time.TotalSeconds is >= 1 and <= 3600
            ? (long)Math.Ceiling(time.TotalSeconds) : null;

    // Compares what was written, so setting a field to its default is a change.
    private bool HasSame(string key, ProcessSettings other) =>
        JsonNode.DeepEquals(Document.At(key), other.Document.At(key));
}
