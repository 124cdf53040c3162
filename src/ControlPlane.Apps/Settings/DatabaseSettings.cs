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
        SettingRule.Validate(Document, path, Rules);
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

    [GeneratedRegex(@"^[A-Za-z_][A-Za-z0-9_]*\z")]
    private static partial Regex VariableName();
}
