using System.Runtime.CompilerServices;
using System.Text;

namespace ControlPlane.Api.Documents;

/// <summary>
/// Walks through serialized JSON, and skips values at the speed of <see cref="JsonSearch"/>. The input is not validated
/// and must be well-formed.
/// </summary>
internal ref struct JsonCursor(ReadOnlySpan<byte> json)
{
    private readonly ReadOnlySpan<byte> _json = json;

    /// <summary>The offset of the first byte that has not been read.</summary>
    public int Position { get; set; }

    /// <summary>Moves to the next name, value or closing bracket, and returns its first byte.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public byte Peek()
    {
        var at = Position;
        while (_json[at] is <= (byte)' ' or (byte)',' or (byte)':') at++;
        Position = at;
        return _json[at];
    }

    /// <summary>Moves past a bracket, if it is next.</summary>
    public bool TryPass(char bracket)
    {
        if (Peek() != bracket) return false;
        Position++;
        return true;
    }

    /// <summary>Reads a member's name, and returns it unescaped.</summary>
    public ReadOnlySpan<byte> ReadName()
    {
        Peek();
        var quoted = JsonSearch.NameAt(_json[Position..], out var isEscaped);
        Position += quoted.Length;
        return isEscaped ? Encoding.UTF8.GetBytes(JsonSearch.TextOf(quoted)) : quoted[1..^1];
    }

    /// <summary>Returns the raw bytes of the next value, including quotes or brackets.</summary>
    public ReadOnlySpan<byte> ReadValue()
    {
        Peek();
        var rest = _json[Position..];
        var length = JsonSearch.LengthOf(rest);
        Position += length;
        return rest[..length];
    }
}
