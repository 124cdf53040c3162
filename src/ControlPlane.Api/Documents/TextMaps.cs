namespace ControlPlane.Api.Documents;

/// <summary>Extension methods for string maps such as labels and annotations.</summary>
public static class TextMaps
{
    /// <summary>
    /// Returns the entries sorted by key. Use this when writing documents, because a dictionary's enumeration order
    /// differs between processes.
    /// </summary>
    /// <param name="map">Null is treated as empty.</param>
    public static IEnumerable<KeyValuePair<string, string>> ByName(this IReadOnlyDictionary<string, string>? map) =>
        map is null ? [] : map.OrderBy(entry => entry.Key, StringComparer.Ordinal);
}
