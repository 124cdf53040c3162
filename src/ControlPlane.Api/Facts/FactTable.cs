using System.Text.Json;

namespace ControlPlane.Api.Facts;

/// <summary>
/// An embedded JSON object, indexed by member offset so that startup parses only the members that are used.
/// </summary>
internal sealed class FactTable
{
    private readonly byte[] _json;
    private readonly Dictionary<string, Range> _ranges = new(StringComparer.Ordinal);

    public FactTable(byte[] text)
    {
        _json = text;
        var reader = new Utf8JsonReader(text);
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var name = reader.GetString()!;
            reader.Read();
            var start = (int)reader.TokenStartIndex;
            reader.Skip();
            _ranges.Add(name, start..(int)reader.BytesConsumed);
        }
    }

    /// <summary>The member names, in file order.</summary>
    public IReadOnlyCollection<string> Names => _ranges.Keys;

    public bool Contains(string name) => _ranges.ContainsKey(name);

    /// <exception cref="KeyNotFoundException">The file has no such member.</exception>
    public ReadOnlyMemory<byte> JsonOf(string name) => _json.AsMemory(_ranges[name]);
}
