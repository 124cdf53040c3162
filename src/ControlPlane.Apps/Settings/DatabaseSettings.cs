using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Engines;

namespace ControlPlane.Apps.Settings;

/// <summary>An entry of the Appfile's <c>databases</c>, whose key is the engine's name.</summary>
internal sealed partial record DatabaseSettings(DatabaseEngine Engine, JsonObject Document)
{
    public const string Section = "databases";

    /// <summary>Not a field of the file: the default of <c>extra</c>, from <see cref="RailsDatabases"/>.</summary>
    public const string DetectedKey = "detectedExtra";

    private const int NamesMax = 50;

    private static readonly SettingRule[] Rules =
    [
        SettingRule.Any("version"),
        new("image", value => value.Text() != "" && !value.Text().Any(char.IsWhiteSpace),
            "an image such as postgres:17"),
        SettingRule.Bytes("size"),
        SettingRule.Cpu("cpu"),
        SettingRule.Bytes("memory"),
        new("backup", value => value.Flag() == false || SettingRule.IsCron(value),
            $"{SettingRule.CronExpected}, or false"),
        new("variable", value => VariableName().IsMatch(value.Text()), "a variable name such as DATABASE_URL"),
    ];

    // The names reach SQL and the shell, so their syntax is narrow.
    private static readonly SettingRule[] PostgresRules =
    [
        .. Rules,
        new("extensions", value => AreNames(value, ExtensionName()), $"at most {NamesMax} names, such as [citext]"),
        new("superuser", value => value.Flag() is not null, "true or false"),
        new("scheme", value => value.Text() is "postgres" or "postgresql", "postgres or postgresql"),
        new("extra", value => AreNames(value, ExtraName()),
            $"at most {NamesMax} names of lowercase letters and digits, such as [cache, queue]"),
        new("replicas", value => value.Number() is 1 or 3, "1 or 3"),
    ];

    public bool IsReplicated => Document.Number("replicas") == 3;

    public List<string> Extensions => Document.Texts("extensions");

    /// <summary>Null for the default, which the cluster has set on the claim.</summary>
    public bool? IsSuperuser => Document.Flag("superuser");

    public string Scheme => Document.TextOrNull("scheme") ?? "postgresql";

    /// <summary>The names of further databases in the same server, or null if the field is not set.</summary>
    public List<string>? Extra => Document["extra"] is null ? null : Document.Texts("extra");

    public List<string> DetectedExtra => Document.Texts(DetectedKey);

    /// <summary>The major version.</summary>
    public long Version => Document.Number("version") ?? 0;

    public string Image => Document.TextOrNull("image") ?? $"{Engine.Name}:{Version}";

    /// <summary>Whether <see cref="Size"/> is set. Otherwise an existing claim is not resized.</summary>
    public bool HasSize => Document.Has("size");

    public string Size => Document.At("size")?.ToString() ?? Engine.DefaultSize;

    public string CpuRequest => Document.At("cpu")?.ToString() ?? SettingDefaults.CpuRequest;

    public string MemoryRequest => MemoryLimit ?? SettingDefaults.DatabaseMemoryRequest;

    public string? MemoryLimit => Document.At("memory")?.ToString();

    /// <summary>Null if backups are turned off.</summary>
    public string? BackupSchedule =>
        Document.Flag("backup") == false ? null : Document.TextOrNull("backup") ?? SettingDefaults.BackupSchedule;

    /// <summary>The variable of the app's config that gets the URL.</summary>
    public string Variable => Document.TextOrNull("variable") ?? Engine.Variable;

    /// <param name="section">A quoted version becomes a number in it.</param>
    public static void ValidateSection(JsonObject? section)
    {
        if (section is null) return;
        SettingRule.Validate(section, Section, [.. DatabaseEngine.All.Select(engine => SettingRule.Any(engine.Name))]);
        var variables = new HashSet<string> { "PORT" };
        foreach (var engine in DatabaseEngine.All.Where(engine => section.ContainsKey(engine.Name)))
        {
            var path = $"{Section}.{engine.Name}";
            var entry = section.Object(engine.Name) ?? throw SettingRule.Invalid(
                path, section[engine.Name], $"a mapping such as {{version: {engine.VersionExample}}}");
            var database = new DatabaseSettings(engine, entry);
            database.Validate(path);
            if (variables.Add(database.Variable)) continue;
            throw SettingRule.Error($"{path}.variable is taken; choose another name");
        }
    }

    public DatabaseSettings WithImage(string image)
    {
        var copy = Document.DeepClone().AsObject();
        copy["image"] = image;
        return this with { Document = copy };
    }

    private void Validate(string path)
    {
        SettingRule.Validate(Document, path, Engine == DatabaseEngine.Postgres ? PostgresRules : Rules);
        if (!int.TryParse(Document["version"]?.ToString(), out var version) || version < Engine.VersionMin)
        {
            throw SettingRule.Invalid($"{path}.version", Document["version"],
                $"a major version of {Engine.VersionMin} or more, such as {Engine.VersionExample}");
        }

        Document["version"] = version;
        foreach (var key in (string[])["size", "memory"])
        {
            if (Document[key] is not { } bytes || Quantity.Parse(bytes.ToString()) != Quantity.Zero) continue;
            throw SettingRule.Invalid($"{path}.{key}", bytes, SettingRule.BytesExpected);
        }
    }

    private static bool AreNames(JsonNode value, Regex syntax) =>
        value is JsonArray { Count: <= NamesMax } list && list.All(item => syntax.IsMatch(item.Text()));

    [GeneratedRegex(@"^[a-z][a-z0-9_-]{0,62}\z")]
    private static partial Regex ExtensionName();

    [GeneratedRegex(@"^[a-z][a-z0-9]{0,39}\z")]
    private static partial Regex ExtraName();

    [GeneratedRegex(@"^[A-Za-z_][A-Za-z0-9_]*\z")]
    private static partial Regex VariableName();
}
