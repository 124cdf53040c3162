using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Databases.Objects;

/// <summary>Turns the settings of a database into those of PostgreSQL. Pure.</summary>
internal static class PostgresParameters
{
    public const string Variable = "PARAMETERS";

    private const string Preload = "shared_preload_libraries";

    // In Patroni's settings: the names that were copied there, which tells them from a user's edits.
    private const string CopiedKey = "controlplane_parameters";

    private static readonly string[] PreloadedExtensions = ["pg_stat_statements", "pgaudit", "timescaledb"];

    // Patroni passes these as flags, and reads them only from its ConfigMap.
    private static readonly string[] OfPatroni =
    [
        "max_connections", "max_locks_per_transaction", "max_prepared_transactions", "max_worker_processes",
        "track_commit_timestamp",
    ];

    /// <summary>Returns lines for <c>postgresql.conf</c>, escaped for a container's variable.</summary>
    public static string Declared(DatabaseServerSpec spec) => string.Join('\n',
        AllOf(spec).OrderBy(pair => pair.Key, StringComparer.Ordinal).Select(pair => LineOf(pair.Key, pair.Value)));

    public static string DeclaredIn(JsonObject container) =>
        container.Items("env").FirstOrDefault(one => one.Text("name") == Variable).Text("value");

    /// <summary>Returns the lines of <see cref="DeclaredIn"/> as the container sees them.</summary>
    public static string LinesIn(JsonObject container) => DeclaredIn(container).Replace("$$", "$");

    /// <summary>Returns the names that were added, changed or removed.</summary>
    public static List<string> ChangedNames(JsonObject before, JsonObject after)
    {
        var lines = DeclaredIn(before).Split('\n').ToHashSet();
        lines.SymmetricExceptWith(DeclaredIn(after).Split('\n'));
        var names = lines.Where(line => line != "").Select(line => line.Split(" = ")[0]);
        return [.. names.Distinct().Order(StringComparer.Ordinal)];
    }

    /// <summary>Returns the lines that follow from <c>memory</c> and <c>extensions</c>.</summary>
    public static string Derived(DatabaseServerSpec spec)
    {
        var lines = new List<string>();
        if (spec.Memory is { } memory)
        {
            var memoryKib = Quantity.Parse(memory).Value / 1024;
            lines.Add(LineOf("shared_buffers", $"{memoryKib / 4}kB"));
            lines.Add(LineOf("effective_cache_size", $"{memoryKib / 4 * 3}kB"));
        }

        var libraries = string.Join(',', spec.Extensions.Intersect(PreloadedExtensions));
        if (libraries != "") lines.Add(LineOf(Preload, libraries));
        return string.Join('\n', lines);
    }

    /// <summary>Whether <see cref="CopyTo"/> has ever changed these settings of Patroni.</summary>
    public static bool WereCopiedTo(JsonObject settings) => settings.Has(CopiedKey);

    /// <param name="settings">Patroni's.</param>
    /// <param name="declared">From <see cref="Declared"/>.</param>
    public static void CopyTo(JsonObject settings, string declared)
    {
        var values = declared.Split('\n').Select(line => line.Split(" = ")).ToLookup(one => one[0], one => one[^1]);
        var names = OfPatroni.Where(values.Contains).ToList();
        if (names.Count == 0 && !WereCopiedTo(settings)) return;
        var parameters = settings.ObjectOrNew("postgresql").ObjectOrNew("parameters");
        foreach (var removed in settings.Text(CopiedKey).Split(' ').Except(names)) parameters.Remove(removed);
        foreach (var name in names) parameters[name] = values[name].Last().Trim('\'');
        settings[CopiedKey] = string.Join(' ', names);
    }

    private static ImmutableDictionary<string, string> AllOf(DatabaseServerSpec spec) => spec.Parameters ?? [];

    private static string LineOf(string name, string value)
    {
        var escaped = value.Replace(@"\", @"\\").Replace("'", "''").Replace("$", "$$");
        return $"{name} = '{escaped}'";
    }
}
