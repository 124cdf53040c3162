using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Apps.Databases;

/// <summary>
/// What a release changes in its DatabaseServer: the settings in which it differs from the current release. All other
/// fields belong to whoever has set them. Pure.
/// </summary>
/// <param name="Released">The settings of the current release, or null if it lacks the database.</param>
/// <param name="Wanted">Those of the new release.</param>
internal sealed record DatabaseEdit(DatabaseServerSpec? Released, DatabaseServerSpec Wanted)
{
    /// <summary>
    /// The settings that the last release has written, each as <c>[REPLACED, WRITTEN]</c>. If that release has failed,
    /// the next deploy returns them to the replaced values.
    /// </summary>
    public const string UndoAnnotation = "controlplane.dev/database-undo";

    // An entry of a list or a map is a setting of its own, so that a user's entries stay beside the release's.
    private const string Extension = "extensions/", Extra = "extra/", Parameter = "parameters/";

    /// <summary>Whether <see cref="Released"/> may be forged. It then spares writes, and causes none.</summary>
    public bool IsUnverified { get; init; }

    /// <summary>Whether the two releases have the same settings.</summary>
    public bool IsEmpty => Released is not null && AreEqual(Released, Wanted);

    /// <summary>Compares the settings that an Appfile can have.</summary>
    public static bool AreEqual(DatabaseServerSpec first, DatabaseServerSpec second) =>
        first.Version == second.Version && !Differences(Flatten(first), Flatten(second)).Any();

    /// <param name="stored">Null if the database has no DatabaseServer.</param>
    /// <returns>The new spec, and the value of <see cref="UndoAnnotation"/> or null.</returns>
    public (DatabaseServerSpec Spec, string? Undo) ApplyTo(DatabaseServer? stored)
    {
        var wanted = Flatten(Wanted);
        if (stored is null) return (Wanted, UndoOf([], wanted));
        var released = Released is null ? [] : Flatten(Released);
        if (IsUnverified) released = released.Intersect(wanted).ToDictionary();
        var settings = Flatten(stored.Spec);
        var before = Flatten(stored.Spec);
        foreach (var (key, replaced, written) in ReadUndo(stored))
        {
            var hasFailed = !AreSame(key, released.GetValueOrDefault(key), written);
            if (!hasFailed || !AreSame(key, settings.GetValueOrDefault(key), written)) continue;
            Set(before, key, replaced);
            Set(settings, key, replaced);
        }

        foreach (var key in Differences(released, wanted)) Set(settings, key, wanted.GetValueOrDefault(key));

        // The release's version has been checked against the data, and an image runs only one version.
        if (stored.Spec.Version != Wanted.Version) Set(settings, "image", Wanted.Image);
        return (With(stored.Spec, settings), UndoOf(before, settings));
    }

    private static Dictionary<string, string> Flatten(DatabaseServerSpec spec)
    {
        var settings = new Dictionary<string, string>();
        Set(settings, "image", spec.Image);
        Set(settings, "size", spec.Size);
        Set(settings, "cpu", spec.Cpu);
        Set(settings, "memory", spec.Memory);
        Set(settings, "backup", spec.Backup);
        Set(settings, "scheme", spec.Scheme);
        Set(settings, "replicas", spec.Replicas?.ToString());
        if (spec.Superuser is { } isSuperuser) settings["superuser"] = isSuperuser ? "true" : "false";
        foreach (var name in spec.Extensions) settings[Extension + name] = "true";
        foreach (var name in spec.Extra) settings[Extra + name] = "true";
        foreach (var (name, value) in spec.Parameters ?? []) settings[Parameter + name] = value;
        return settings;
    }

    private DatabaseServerSpec With(DatabaseServerSpec stored, Dictionary<string, string> settings)
    {
        var parameters = NamesIn(Parameter).ToImmutableDictionary(name => name, name => settings[Parameter + name]);
        var spec = stored with
        {
            Version = Wanted.Version,
            Image = settings.GetValueOrDefault("image"),
            Size = settings.GetValueOrDefault("size"),
            Cpu = settings.GetValueOrDefault("cpu"),
            Memory = settings.GetValueOrDefault("memory"),
            Backup = settings.GetValueOrDefault("backup"),
            Scheme = settings.GetValueOrDefault("scheme"),
            Replicas = int.TryParse(settings.GetValueOrDefault("replicas"), out var count) ? count : null,
            Superuser = settings.TryGetValue("superuser", out var flag) ? flag == "true" : null,
            Extensions = Order(NamesIn(Extension), stored.Extensions, Released?.Extensions ?? [], Wanted.Extensions),
            Extra = Order(NamesIn(Extra), stored.Extra, Released?.Extra ?? [], Wanted.Extra),
            Parameters = parameters.IsEmpty ? null : parameters,
        };

        // The image with Patroni is built from these, and only for replicas.
        var hasSameBasis = spec.Version == stored.Version && spec.Image == stored.Image;
        var keepsPatroniImage = hasSameBasis && (spec.Replicas > 1 || spec.Replicas == stored.Replicas);
        return keepsPatroniImage ? spec : spec with { PatroniImage = null };

        List<string> NamesIn(string prefix) =>
        [
            .. settings.Keys.Where(key => key.StartsWith(prefix, StringComparison.Ordinal))
                .Select(key => key[prefix.Length..]),
        ];
    }

    // Another order restarts the database, so the stored one stays unless the release changes the list.
    private static ImmutableArray<string> Order(List<string> names, ImmutableArray<string> stored,
        ImmutableArray<string> released, ImmutableArray<string> wanted)
    {
        var isKept = released.SequenceEqual(wanted);
        if (isKept && names.ToHashSet().SetEquals(stored)) return stored;
        return [.. (isKept ? stored : wanted).Union(stored).Union(names).Where(names.Contains)];
    }

    private static IEnumerable<string> Differences(Dictionary<string, string> first, Dictionary<string, string> second)
    {
        return first.Keys.Union(second.Keys).Order(StringComparer.Ordinal)
            .Where(key => !AreSame(key, first.GetValueOrDefault(key), second.GetValueOrDefault(key)));
    }

    // The API server turns 0.5 into 500m.
    private static bool AreSame(string key, string? first, string? second)
    {
        if (first == second) return true;
        if (key is not ("size" or "cpu" or "memory") || first is null || second is null) return false;
        return Quantity.TryParse(first, out var one) && Quantity.TryParse(second, out var other) && one == other;
    }

    private static void Set(Dictionary<string, string> settings, string key, string? value)
    {
        if (value is null) settings.Remove(key);
        else settings[key] = value;
    }

    private static string? UndoOf(Dictionary<string, string> before, Dictionary<string, string> after)
    {
        var undo = new JsonObject();
        foreach (var key in Differences(before, after))
        {
            JsonNode? replaced = before.GetValueOrDefault(key);
            JsonNode? written = after.GetValueOrDefault(key);
            undo[key] = new JsonArray(replaced, written);
        }

        return undo.Count == 0 ? null : undo.ToJsonString();
    }

    private static List<(string Key, string? Replaced, string? Written)> ReadUndo(DatabaseServer stored)
    {
        var entries = new List<(string Key, string? Replaced, string? Written)>();
        try
        {
            var text = stored.Metadata.Annotations?.GetValueOrDefault(UndoAnnotation) ?? "{}";
            var undo = JsonNode.Parse(text, documentOptions: new() { AllowDuplicateProperties = false });
            foreach (var (key, entry) in undo as JsonObject ?? [])
            {
                if (entry is not JsonArray { Count: 2 } values) continue;
                entries.Add((key, values[0].TextOrNull(), values[1].TextOrNull()));
            }
        }
        catch (JsonException)
        {
            // Someone has edited the annotation. Without it, every stored setting counts as a user's, and stays.
        }

        return entries;
    }
}
