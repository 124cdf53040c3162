using System.Buffers;
using System.Collections.Frozen;
using System.Runtime.InteropServices;
using System.Text;

namespace ControlPlane.IngressProxy.Messages;

/// <summary>Header lines in their order, with one character for each byte. Lookups ignore case.</summary>
internal sealed class HeaderList() : List<(string Name, string Value)>(capacity: 12)
{
    private static readonly SearchValues<char> TokenCharacters =
        SearchValues.Create("!#$%&'*+-.^_`|~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz");

    private static readonly FrozenSet<string> HopByHop = FrozenSet.Create(StringComparer.OrdinalIgnoreCase,
        "Connection", "Keep-Alive", "Proxy-Connection", "TE", "Transfer-Encoding", "Upgrade", "HTTP2-Settings");

    /// <summary>Whether every line can be written to an HTTP/1 connection without changing its meaning.</summary>
    public bool IsValid => TrueForAll(line => IsToken(line.Name) && !line.Value.AsSpan().ContainsAny('\r', '\n', '\0'));

    public static bool IsToken(string text) => text != "" && !text.AsSpan().ContainsAnyExcept(TokenCharacters);

    public static bool IsHopByHop(string name) => HopByHop.Contains(name);

    // Most names differ in length, and this check is inlined.
    public static bool Same(string one, string other) =>
        one.Length == other.Length && one.Equals(other, StringComparison.OrdinalIgnoreCase);

    /// <summary>Adds <c>name: value</c>. A line without a colon makes the list invalid.</summary>
    public void AddLine(ReadOnlySpan<char> line)
    {
        var colon = line.IndexOf(':');
        Add((line[..Math.Max(colon, 0)].ToString(), line[(colon + 1)..].Trim(" \t").ToString()));
    }

    /// <inheritdoc cref="AddLine(ReadOnlySpan{char})"/>
    public void AddLine(ReadOnlySpan<byte> line)
    {
        var colon = line.IndexOf((byte)':');
        var name = line[..Math.Max(colon, 0)];
        var value = line[(colon + 1)..].Trim(" \t"u8);
        Add((Encoding.Latin1.GetString(name), Encoding.Latin1.GetString(value)));
    }

    /// <summary>Returns the values of a header joined by commas, or null if it is absent.</summary>
    public string? Get(string name)
    {
        string? first = null;
        List<string>? values = null;
        foreach (var line in CollectionsMarshal.AsSpan(this))
        {
            if (!Same(line.Name, name)) continue;
            if (first is null) first = line.Value;
            else (values ??= [first]).Add(line.Value);
        }

        return values is null ? first : string.Join(", ", values);
    }

    /// <summary>Returns the elements of a comma-separated header.</summary>
    public string[] Elements(string name) =>
        Get(name)?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) ?? [];

    public bool HasElement(string name, string element)
    {
        var elements = Get(name).AsSpan();
        foreach (var range in elements.Split(','))
        {
            if (elements[range].Trim().Equals(element, StringComparison.OrdinalIgnoreCase)) return true;
        }

        return false;
    }

    public void Remove(string name) => RemoveAll(line => Same(line.Name, name));

    /// <summary>Also removes the spellings that CGI, WSGI and PHP cannot tell from these names.</summary>
    public void RemoveSpellings(IEnumerable<string> names)
    {
        foreach (var name in names) RemoveAll(one => one.Name.Length == name.Length && Same(Cgi(one.Name), Cgi(name)));

        static string Cgi(string name) => name.Replace('_', '-').Replace('.', '-');
    }

    /// <summary>Removes the headers that apply to one connection, with those that <c>Connection</c> names.</summary>
    public void RemoveHopByHop()
    {
        if (Get("Connection") is { } connection && !IsHopByHop(connection))
        {
            var named = Elements("Connection").ToHashSet(StringComparer.OrdinalIgnoreCase);
            RemoveAll(line => named.Contains(line.Name));
        }

        RemoveAll(line => IsHopByHop(line.Name));
    }
}
