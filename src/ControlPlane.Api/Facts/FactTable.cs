using System.Text.Json;

namespace ControlPlane.Api.Facts;

/// <summary>
/// An embedded JSON object, indexed by member offset so that startup parses only the members that are used.
/// </summary>
internal sealed class FactTable
{
    private readonly byte[] _text;
    private readonly Dictionary<string, Range> _places = new(StringComparer.Ordinal);

    public FactTable(byte[] text)
    {
        _text = text;
        var reader = new Utf8JsonReader(text);
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var name = reader.GetString()!;
            reader.Read();
            var start = (int)reader.TokenStartIndex;
            reader.Skip();
            _places.Add(name, start..(int)reader.BytesConsumed);
        }
    }

    /// <summary>The member names, in file order.</summary>
    public IReadOnlyCollection<string> Names => _places.Keys;

    public bool Contains(string name) => _places.ContainsKey(name);

    /// <exception cref="KeyNotFoundException">The file has no such member.</exception>
    public ReadOnlyMemory<byte> TextOf(string name) => _text.AsMemory(_places[name]);
}
