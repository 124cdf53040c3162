using System.Collections.Immutable;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Quantities;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Apps.Settings;

/// <summary>An entry of the Appfile's <c>databases</c>, whose key is the engine's name.</summary>
internal sealed partial record DatabaseSettings(DatabaseEngine Engine, JsonObject Document)
{
    public const string Section = "databases";

    /// <summary>Not a field of the file: the default of <c>extra</c>, from <see cref="RailsDatabases"/>.</summary>
    public const string DetectedKey = "detectedExtra";

    private const string Preload = "shared_preload_libraries";

    private const int NamesMax = DatabaseSyntax.NamesMax;

    private static readonly SettingRule[] Rules =
    [
        SettingRule.Any("version"),
        new("image", value => value.Text() != "" && !value.Text().Any(char.IsWhiteSpace),
            "an image such as postgres:17"),
        SettingRule.Bytes("size"),
        SettingRule.Cpu("cpu"),
        SettingRule.Bytes("memory"),
        SettingRule.Backup("backup"),
        new("variable", value => VariableName().IsMatch(value.Text()), "a variable name such as DATABASE_URL"),
    ];

    public static readonly SettingRule[] RedisRules = [.. Rules, SettingRule.Text("server")];

    public static readonly SettingRule[] PostgresRules =
    [
        .. Rules,
        new("extensions", value => AreNames(value, DatabaseSyntax.ExtensionProblem),
            $"at most {NamesMax} names, such as [citext]"),
        new("superuser", value => value.Flag() is not null, "true or false"),
        new("scheme", value => value.Text() is "postgres" or "postgresql", "postgres or postgresql"),
        new("extra", value => AreNames(value, DatabaseSyntax.ExtraProblem),
            $"at most {NamesMax} names of lowercase letters and digits, such as [cache, queue]"),
        new("replicas", value => value.Number() is 1 or 3, "1 or 3"),
        new("parameters", AreScalars, $"at most {DatabaseSyntax.ParametersMax} settings, such as {{work_mem: 16MB}}"),
        SettingRule.Text("server"),
    ];

    public bool IsReplicated => Document.Number("replicas") == 3;

    /// <summary>The names of further databases in the same server, or null if the field is not set.</summary>
    public List<string>? Extra => Document["extra"] is null ? null : Document.Texts("extra");

    public List<string> DetectedExtra => Document.Texts(DetectedKey);

    /// <summary>The major version.</summary>
    public long Version => Document.Number("version") ?? 0;

    public string Image => Document.TextOrNull("image") ?? $"{Engine.Name}:{Version}";

    /// <summary>The DatabaseServer to connect to, or null if the app has a database of its own.</summary>
    public string? Server => Document.TextOrNull("server");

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

    public DatabaseServerSpec ToSpec() => new()
    {
        Engine = Engine.Name,
        Version = (int)Version,
        Image = Document.TextOrNull("image"),
        Size = Document.At("size")?.ToString(),
        Cpu = Document.At("cpu")?.ToString(),
        Memory = Document.At("memory")?.ToString(),
        Backup = Document.Flag("backup") == false ? DatabaseServerSpec.NoBackup : Document.TextOrNull("backup"),
        Replicas = (int?)Document.Number("replicas"),
        Extensions = [.. Document.Texts("extensions")],
        Superuser = Document.Flag("superuser"),
        Scheme = Document.TextOrNull("scheme"),
        Extra = [.. Extra ?? DetectedExtra],
        Parameters = Document.Object("parameters")?.ToImmutableDictionary(pair => pair.Key, pair => $"{pair.Value}"),
    };

    /// <param name="image">Null for the official one.</param>
    public DatabaseSettings WithVersion(int version, string? image)
    {
        var changed = WithImage(image ?? "");
        changed.Document["version"] = version;
        if (image is null) changed.Document.Remove("image");
        return changed;
    }

    public DatabaseSettings WithImage(string image)
    {
        var copy = Document.DeepClone().AsObject();
        copy["image"] = image;
        return this with { Document = copy };
    }

    /// <summary>Adds what the code of another environment needs. Nothing is removed, and capacity stays.</summary>
    public DatabaseSettings WithNeedsOf(DatabaseSettings source)
    {
        var merged = Document.DeepClone().AsObject();
        if (source.Document.TextOrNull("scheme") is { } scheme) merged["scheme"] = scheme;
        var ownExtra = Extra ?? DetectedExtra;
        if ((source.Extra ?? source.DetectedExtra).Except(ownExtra).ToList() is [_, ..] extra)
        {
            var isDeclared = Extra is not null || source.Extra is not null;
            merged.SetTexts(isDeclared ? "extra" : DetectedKey, [.. ownExtra, .. extra]);
        }

        var ownExtensions = Document.Texts("extensions");
        var extensions = source.Document.Texts("extensions").Except(ownExtensions).ToList();
        if (Server is not null || extensions.Count == 0) return this with { Document = merged };
        merged.SetTexts("extensions", [.. ownExtensions, .. extensions]);

        // An extension may need an image, a library and settings of its own, whose names have a dot.
        if (source.Version == Version && merged["image"] is null) merged.Restore("image", source.Document);
        foreach (var (name, value) in source.Document.Object("parameters") ?? [])
        {
            var own = merged.At("parameters", name)?.ToString();
            if (name == Preload)
            {
                var libraries = $"{own},{value}".Split([',', ' '], StringSplitOptions.RemoveEmptyEntries).Distinct();
                merged.ObjectOrNew("parameters")[name] = string.Join(',', libraries);
            }
            else if (own is null && name.Contains('.'))
            {
                merged.ObjectOrNew("parameters")[name] = value?.DeepClone();
            }
        }

        return this with { Document = merged };
    }

    private void Validate(string path)
    {
        SettingRule.Validate(Document, path, Engine == DatabaseEngine.Postgres ? PostgresRules : RedisRules);
        if (Server is not null)
        {
            ValidateServer(path);
            return;
        }

        foreach (var (name, value) in Document.Object("parameters") ?? [])
        {
            if (DatabaseSyntax.ParameterProblem(name, $"{value}") is not { } problem) continue;
            throw SettingRule.Error($"{path}.parameters.{Excerpt.Of(name, 60)} {problem}");
        }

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

    private void ValidateServer(string path)
    {
        if (DatabaseSyntax.NameProblem(Server!, Engine.Name) is not null)
        {
            throw SettingRule.Invalid($"{path}.server", Document["server"], $"a name such as orders-{Engine.Name}");
        }

        var own = Document.Select(pair => pair.Key).Except(["server", "variable", "scheme", "extra"]).FirstOrDefault();
        if (own is not null) throw SettingRule.Error($"{path}.{own} excludes server; set it in that DatabaseServer");
    }

    private static bool AreNames(JsonNode value, Func<string, string?> problemOf) =>
        value is JsonArray { Count: <= NamesMax } list && list.All(item => problemOf(item.Text()) is null);

    private static bool AreScalars(JsonNode value) =>
        value is JsonObject { Count: <= DatabaseSyntax.ParametersMax } map && map.All(pair => pair.Value is JsonValue);

    [GeneratedRegex(@"^[A-Za-z_][A-Za-z0-9_]*\z")]
    private static partial Regex VariableName();
}
