using System.Text;
using System.Text.RegularExpressions;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>
/// What a PostgreSQL dump needs besides its own statements, to load under another owner and name (ADR 201). Its SQL is
/// in Latin-1, like <see cref="SqlStatement.Text"/>, and has identifiers in quotes.
/// </summary>
internal sealed partial class DumpPlan
{
    private const string Name = """(?:(?:"[^"]*")+|[\w$\x80-\xff]+)""";
    private const string Roles = $"(?<role>{Name})(?:, (?<role>{Name}))*";
    private const string App = "\"app\"", HerokuSchema = "\"_heroku\"", PublicSchema = "\"public\"";
    private const int BufferBytes = 1 << 16;

    private readonly Dictionary<string, int> _objectsByOwner = [];
    private readonly SortedSet<string> _roles = new(StringComparer.Ordinal);
    private readonly HashSet<string> _schemas = [];
    private readonly List<string> _privileged = [];
    private readonly List<string> _eventTriggers = [];
    private readonly List<string> _deferred = [];
    private readonly List<string> _notes = [];
    private readonly List<SqlStatement> _omitted = [];

    /// <summary>The extensions that a script creates by itself, and so as <c>app</c>.</summary>
    public List<string> Extensions { get; } = [];

    /// <summary>The LC_COLLATE. Empty for the default, which sorts by code point.</summary>
    public string Locale { get; private set; } = "";

    /// <summary>The LC_CTYPE that goes with <see cref="Locale"/>.</summary>
    public string CharacterType { get; private set; } = "";

    // The role of the source's app.
    private string Owner => _objectsByOwner.Count == 0 ? App : _objectsByOwner.MaxBy(pair => pair.Value).Key;

    /// <param name="isArchive">Whether pg_restore has printed the script, which is then not what is loaded.</param>
    /// <param name="isGenerated">Whether it is from pg_dump. Otherwise only extensions are taken over.</param>
    /// <exception cref="UserException">The script would leave the staging database.</exception>
    public static DumpPlan Of(Stream script, bool isArchive, bool isGenerated)
    {
        var plan = new DumpPlan();
        foreach (var statement in new SqlScanner(script).Statements())
        {
            if (!isArchive && OtherDatabase().IsMatch(statement.Text))
            {
                throw new UserException("the file creates or selects a database; dump it again without --create");
            }

            if (Extension().Match(statement.Text) is { Success: true } extension)
            {
                if (plan.TakesOverExtension(extension, isGenerated)) plan._omitted.Add(statement);
            }
            else if (isGenerated && plan.TakesOver(statement.Text)) plan._omitted.Add(statement);
        }

        if (isGenerated && !isArchive)
        {
            plan._notes.Add("an SQL dump lacks the database's locale and its settings, such as search_path and "
                + "timezone; `pg_dump -Fc` has them");
        }

        return plan;
    }

    /// <summary>Returns the SQL that the superuser runs before the dump, in the empty database.</summary>
    public string Before()
    {
        var lines = new List<string>();
        foreach (var role in _roles.Where(IsForeign))
        {
            lines.Add($"select {Literal($"create role {role}")} where to_regrole({Literal(role)}) is null \\gexec");
        }

        // The policies and grants that name the former owner then apply to the app.
        var owner = Owner;
        if (IsForeign(owner) && _roles.Contains(owner))
        {
            lines.Add($"select {Literal($"grant {owner} to app")} from pg_roles "
                + $"where oid = to_regrole({Literal(owner)}) and not rolsuper \\gexec");
        }

        var schemas = _schemas.Except([PublicSchema, "\"pg_catalog\""]);
        lines.AddRange(schemas.Select(schema => $"create schema {schema} authorization app;"));
        lines.AddRange(_privileged);
        return string.Join('\n', lines) + '\n';
    }

    /// <summary>Returns the SQL that the superuser runs after the dump. Each statement may fail by itself.</summary>
    public string After(string database)
    {
        var lines = new List<string>();
        var owner = Owner;
        foreach (var statement in _deferred)
        {
            var renamed = DatabaseName().Replace(statement, match => match.Groups["start"].Value + database);
            lines.Add(Subject().Replace(renamed,
                match => ValuesOf(match, "role").Contains(owner) ? $"{match.Groups["start"].Value}app" : match.Value));
        }

        if (_schemas.Contains(HerokuSchema)) lines.Add("drop schema _heroku cascade;");

        // Last, so that no statement of this session fires them.
        lines.AddRange(_eventTriggers);
        return string.Join('\n', lines) + '\n';
    }

    /// <summary>Returns how the result differs from the source.</summary>
    public IEnumerable<string> Notes()
    {
        foreach (var note in _notes.Distinct()) yield return note;
        if (_schemas.Contains(HerokuSchema)) yield return "dropped the schema _heroku, whose triggers work only there";
        if (_objectsByOwner.Count > 1) yield return $"the objects of {Join(_objectsByOwner.Keys)} now belong to app";
        if (Join(_roles.Where(IsForeign).Except([Owner])) is [_, ..] roles)
        {
            yield return $"a dump has no passwords or memberships, so those roles that are new cannot log in: {roles}";
        }

        static string Join(IEnumerable<string> names) =>
            Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(string.Join(", ", names)));
    }

    /// <summary>Copies the script without the statements that the plan takes over.</summary>
    public async Task CopyAsync(Stream script, Stream target, CancellationToken stop)
    {
        var buffer = new byte[BufferBytes];
        script.Position = 0;
        foreach (var statement in _omitted)
        {
            while (script.Position < statement.Start)
            {
                var part = buffer.AsMemory(0, (int)Math.Min(buffer.Length, statement.Start - script.Position));
                await script.ReadExactlyAsync(part, stop);
                await target.WriteAsync(part, stop);
            }

            script.Position = statement.End;
        }

        await script.CopyToAsync(target, stop);
    }

    private static bool IsForeign(string role) => role != App && !role.StartsWith("\"pg_", StringComparison.Ordinal);

    private static string Literal(string text) => $"'{text.Replace("'", "''")}'";

    // With --quote-all-identifiers, as on Heroku, one name appears both with and without quotes.
    private static IEnumerable<string> ValuesOf(Match match, string group) => match.Groups[group].Captures
        .Select(capture => capture.Value).Where(name => name != "PUBLIC")
        .Select(name => name[0] == '"' ? name : $"\"{name}\"");

    private bool TakesOver(string text)
    {
        if (Ownership().Match(text) is { Success: true } ownership)
        {
            var owner = ValuesOf(ownership, "role").SingleOrDefault(App);
            if (owner is "\"pg_database_owner\"" or "\"controlplane\"") return true;
            _objectsByOwner[owner] = _objectsByOwner.GetValueOrDefault(owner) + 1;
            return true;
        }

        if (EventTrigger().IsMatch(text))
        {
            if (!HerokuFunction().IsMatch(text)) _eventTriggers.Add(text);
            return true;
        }

        if (Publication().IsMatch(text))
        {
            _privileged.Add(text);
            return true;
        }

        if (Deferred().IsMatch(text))
        {
            _roles.UnionWith(ValuesOf(Grantees().Match(text), "role"));
            _roles.UnionWith(ValuesOf(Subject().Match(text), "role"));
            _deferred.Add(text);
            return true;
        }

        if (text.StartsWith("CREATE DATABASE ", StringComparison.Ordinal))
        {
            ReadLocale(text);
            if (text.Contains("ICU_LOCALE")) _notes.Add("dropped the ICU locale, so text may sort differently");
        }

        _roles.UnionWith(ValuesOf(RoleReference().Match(text), "role"));
        _schemas.UnionWith(ValuesOf(Schema().Match(text), "schema"));
        return Schema().IsMatch(text) || DropOfPrepared().IsMatch(text) || Unportable().IsMatch(text);
    }

    private bool TakesOverExtension(Match extension, bool isGenerated)
    {
        var name = extension.Groups["name"].Value;
        var schema = ValuesOf(extension, "schema").SingleOrDefault(PublicSchema);

        // Any other script creates its own schemas, which do not exist yet.
        if (!extension.Groups["end"].Success || (!isGenerated && schema != PublicSchema))
        {
            Extensions.Add(name.Trim('"'));
            return false;
        }

        // Heroku leaves the schema of its extensions out of some dumps.
        _schemas.Add(schema);
        _privileged.Add($"create extension if not exists {name} schema {schema} cascade;");
        return true;
    }

    private void ReadLocale(string createDatabase)
    {
        if (createDatabase.Contains("LOCALE_PROVIDER = builtin")) return;
        var order = LocaleOption().Match(createDatabase).Groups[1].Value;
        CharacterType = CharacterTypeOption().Match(createDatabase).Groups[1].Value;
        Locale = IsUnicodeC(order) ? "C" : order;
        if (Locale == "C" && IsUnicodeC(CharacterType)) Locale = "";

        static bool IsUnicodeC(string locale) => locale.ToUpperInvariant() is "C.UTF-8" or "C.UTF8";
    }

    [GeneratedRegex(@"^(\\c(onnect)?|(drop|create)\s+database)\s", RegexOptions.IgnoreCase)]
    private static partial Regex OtherDatabase();

    [GeneratedRegex($"^CREATE EXTENSION (?:IF NOT EXISTS )?(?<name>{Name})(?:(?: WITH)? SCHEMA (?<schema>{Name}))?"
        + @"(?<end>(?: CASCADE)?\s*;\z)?", RegexOptions.IgnoreCase)]
    private static partial Regex Extension();

    [GeneratedRegex($"^CREATE SCHEMA (?<schema>{Name})")]
    private static partial Regex Schema();

    [GeneratedRegex($@"^ALTER .* OWNER TO (?<role>{Name});\z")]
    private static partial Regex Ownership();

    [GeneratedRegex("^(GRANT|REVOKE|ALTER DEFAULT PRIVILEGES|ALTER DATABASE|ALTER ROLE|COMMENT ON DATABASE) ")]
    private static partial Regex Deferred();

    [GeneratedRegex($@"^(?:GRANT|REVOKE|ALTER DEFAULT) .* (?:TO|FROM) {Roles}(?: WITH GRANT OPTION)?;\z")]
    private static partial Regex Grantees();

    [GeneratedRegex($"^(?<start>ALTER (?:DEFAULT PRIVILEGES FOR )?ROLE )(?<role>{Name})")]
    private static partial Regex Subject();

    [GeneratedRegex($"^(?<start>(?:ALTER|ALTER ROLE {Name} IN|[A-Z, ]+ ON) DATABASE ){Name}")]
    private static partial Regex DatabaseName();

    [GeneratedRegex($@"^CREATE (?:USER MAPPING FOR(?! public )|POLICY {Name} ON {Name}\.{Name}[A-Z ]*? TO) {Roles}")]
    private static partial Regex RoleReference();

    [GeneratedRegex(" (?:LOCALE|LC_COLLATE) = '([^']*)'")]
    private static partial Regex LocaleOption();

    [GeneratedRegex(" (?:LOCALE|LC_CTYPE) = '([^']*)'")]
    private static partial Regex CharacterTypeOption();

    [GeneratedRegex("^(CREATE|ALTER|COMMENT ON) EVENT TRIGGER ")]
    private static partial Regex EventTrigger();

    [GeneratedRegex(@"EXECUTE \w+ ""?_heroku""?\.")]
    private static partial Regex HerokuFunction();

    [GeneratedRegex($"^CREATE PUBLICATION {Name} (FOR ALL|WITH) ")]
    private static partial Regex Publication();

    // From pg_dump --clean.
    [GeneratedRegex("^DROP (SCHEMA|EXTENSION|PUBLICATION) ")]
    private static partial Regex DropOfPrepared();

    // An older server rejects the timeout of pg_dump 17, and app cannot bypass row security. The others name the
    // source's disks and roles.
    [GeneratedRegex(@"^(SET (transaction_timeout|row_security|default_tablespace) |(RE)?SET SESSION AUTHORIZATION)")]
    private static partial Regex Unportable();
}
