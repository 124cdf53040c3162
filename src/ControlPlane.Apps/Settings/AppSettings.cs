using System.Text.Json.Nodes;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Apps.Settings;

/// <summary>The content of the Appfile, which is stored with each release.</summary>
/// <remarks>
/// This record and those of the sections are typed views: each reads its document, and never rebuilds it. Fields of a
/// later release thus survive, and so do the order and spelling that the hash of a process depends on. To add a
/// setting, add a property and a rule to its section's record.
/// </remarks>
/// <param name="Document">Never modified. The <c>With…</c> methods copy it.</param>
internal sealed record AppSettings(JsonObject Document)
{
    /// <summary>The key of <see cref="DirectoryName"/>, which a user cannot set.</summary>
    public const string DirectoryKey = "directory";

    public static readonly SettingRule[] Rules =
    [
        new("name", value => AppName.IsValid(value.Text()), AppName.Rule),
        SettingRule.Text("from"),
        SettingRule.Count("user"),
        SettingRule.Names("hosts"),
        SettingRule.Mapping(BuildSettings.Section),
        SettingRule.Mapping(ProcessSettings.Section),
        SettingRule.Mapping(DatabaseSettings.Section),
        SettingRule.Mapping(ScheduleSettings.Section),
        SettingRule.Names("include"),
        new("fastForwardOnly", value => value.Flag() is not null, "true or false"),
        new("defaults", value => value.ToString() is ['0', '.', >= '3' and <= '7'],
            "removed, because all apps have the same defaults"),
    ];

    public static AppSettings Empty => new(new JsonObject());

    public bool IsEmpty => Document.Count == 0;

    public string? Name => Document.TextOrNull("name");

    /// <summary>Where a file with a <see cref="Name"/> was deployed from. It reveals a renamed app.</summary>
    public string DirectoryName => Document.Text(DirectoryKey);

    /// <summary>The base image, or the path of its archive.</summary>
    public string? From => Document.TextOrNull("from");

    public long? UserId => Document.Number("user");

    public IReadOnlyList<string> Hosts => Document.Texts("hosts");

    /// <summary>Patterns of files that are deployed although Git ignores them or they look like secrets.</summary>
    public IReadOnlyList<string> Include => Document.Texts("include");

    /// <summary>Whether a push must contain the deployed commit. Null if it is not set.</summary>
    public bool? IsFastForwardOnly => Document.Flag("fastForwardOnly");

    /// <summary>Whether the file has the key <c>defaults</c>, which has no effect.</summary>
    public bool NamesDefaults => Document.ContainsKey("defaults");

    /// <summary>Whether the file has the key <c>build</c>, even without a value.</summary>
    public bool RequestsBuild => Document.ContainsKey(BuildSettings.Section);

    public BuildSettings Build => new(Document.Object(BuildSettings.Section));

    /// <summary>The volumes of all processes. One that several mount is listed for each.</summary>
    public IEnumerable<VolumeSettings> Volumes =>
        EntriesOf(ProcessSettings.Section).SelectMany(entry => Of(entry.Key).Volumes);

    /// <summary>In the order of <see cref="DatabaseEngine.All"/>.</summary>
    public IReadOnlyList<DatabaseSettings> Databases =>
        [.. DatabaseEngine.All.Select(FindDatabase).OfType<DatabaseSettings>()];

    public IReadOnlyList<ScheduleSettings> Schedules =>
        [.. EntriesOf(ScheduleSettings.Section).Select(entry => new ScheduleSettings(entry.Key, entry.Value))];

    /// <summary>Validates the content of a file. Stored settings are not validated again.</summary>
    /// <param name="root">Normalized in place.</param>
    /// <exception cref="Platform.UserException">The message names the first invalid field.</exception>
    public static AppSettings Validate(JsonNode root, IReadOnlyList<string> processes)
    {
        SettingRule.Validate(root, "", Rules);
        var settings = new AppSettings(root.AsObject());
        settings.Build.Validate();
        DatabaseSettings.ValidateSection(root.Object(DatabaseSettings.Section));
        foreach (var schedule in settings.Schedules) schedule.Validate(processes);
        var schedules = settings.Schedules.Select(schedule => schedule.Name).ToList();
        ProcessSettings.ValidateSection(root.Object(ProcessSettings.Section), processes, schedules);
        VolumeSettings.ValidateShared(settings.Volumes);
        return settings;
    }

    /// <param name="process">Also the name of a schedule, or <see cref="ProcessSettings.Run"/>.</param>
    public ProcessSettings Of(string process) => new(Document.Object(ProcessSettings.Section, process));

    public DatabaseSettings? FindDatabase(DatabaseEngine engine) =>
        Document.Object(DatabaseSettings.Section, engine.Name) is { } entry ? new(engine, entry) : null;

    public ScheduleSettings? FindSchedule(string name) => Schedules.FirstOrDefault(one => one.Name == name);

    /// <param name="path">Such as <c>build.cache</c>.</param>
    public bool IsSet(string path) => Document.At(path.Split('.')) is not null;

    public AppSettings WithDirectoryName(string name) => Edit(copy => copy[DirectoryKey] = name);

    public AppSettings WithoutHosts() => Edit(copy => copy.Remove("hosts"));

    public AppSettings WithoutBuild() => Edit(copy =>
    {
        copy.Remove("from");
        copy.Remove(BuildSettings.Section);
    });

    public AppSettings WithProcess(string name, ProcessSettings process) =>
        Edit(copy => copy.ObjectOrNew(ProcessSettings.Section)[name] = process.Document?.DeepClone());

    public AppSettings WithDatabases(IEnumerable<DatabaseSettings> databases)
    {
        var section = new JsonObject();
        foreach (var database in databases) section[database.Engine.Name] = database.Document.DeepClone();
        return WithSection(DatabaseSettings.Section, section);
    }

    public AppSettings WithSchedules(IEnumerable<ScheduleSettings> schedules)
    {
        var section = new JsonObject();
        foreach (var schedule in schedules) section[schedule.Name] = schedule.Document?.DeepClone();
        return WithSection(ScheduleSettings.Section, section);
    }

    private JsonObject EntriesOf(string section) => Document.Object(section) ?? [];

    private AppSettings WithSection(string key, JsonObject section) => Edit(copy =>
    {
        if (section.Count > 0) copy[key] = section;
        else copy.Remove(key);
    });

    private AppSettings Edit(Action<JsonObject> change)
    {
        var copy = Document.DeepClone().AsObject();
        change(copy);
        return new(copy);
    }
}
