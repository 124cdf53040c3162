using System.Buffers;
using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Wire;

/// <summary>
/// The fields of one type that Kubernetes sends as <c>null</c> when they are empty, and that clients without types
/// expect to exist. Stored objects lack them, so they are added to each JSON response. Immutable.
/// </summary>
internal sealed class NullFields
{
    private static readonly FactTable Listed = new(EmbeddedFacts.Read("null-when-empty.json"));
    private static readonly ConcurrentDictionary<string, NullFields> ByKindType = new();
    private static readonly NullFields None = new([]);

    // Only the fields that are listed or contain listed ones. All others are skipped unread.
    private readonly Field[] _fields;

    private NullFields(Field[] fields) => _fields = fields;

    public bool IsEmpty => _fields.Length == 0;

    /// <summary>Returns the fields of a kind. Only Kubernetes' built-in kinds have any.</summary>
    public static NullFields Of(GroupVersionKind kind) => SchemaCatalog.BuiltIn.NameOf(kind) is { } type
        ? ByKindType.GetOrAdd(type, static name => Compile(SchemaCatalog.BuiltIn.Get(name), []))
        : None;

    /// <summary>Returns an object with its nulls. That is the input itself if it lacks none.</summary>
    /// <param name="buffer">Holds the result until its next use. Null to allocate the result.</param>
    public ReadOnlyMemory<byte> AddTo(ReadOnlyMemory<byte> json, ArrayBufferWriter<byte>? buffer = null)
    {
        if (IsEmpty) return json;
        buffer?.ResetWrittenCount();
        var edit = new Edit(json.Span, buffer);
        edit.VisitValue(this);
        return edit.Finish() ?? json;
    }

    private static NullFields Compile(SchemaNode type, Dictionary<SchemaNode, NullFields> compiled)
    {
        if (type.Type == SchemaType.Array) return Compile(type.Element!.Node, compiled);
        if (type.Type != SchemaType.Object) return None;
        // This also ends a recursion. No recursive type, and no type in a map, has a listed field.
        if (!compiled.TryAdd(type, None)) return compiled[type];

        var listed = ListedOf(type.Name);
        var fields = new List<Field>();
        foreach (var field in type.OrderedFields)
        {
            var inner = Compile(field.Node, compiled);
            var isListed = listed.Contains(field.Name);
            if (isListed || !inner.IsEmpty) fields.Add(new Field(Encoding.UTF8.GetBytes(field.Name), isListed, inner));
        }

        return compiled[type] = fields.Count == 0 ? None : new NullFields([.. fields]);
    }

    private static List<string?> ListedOf(string? type) => type is not null && Listed.Contains(type)
        ? [.. JsonElement.Parse(Listed.JsonOf(type).Span).EnumerateArray().Select(name => name.GetString())]
        : [];

    private int IndexOf(ReadOnlySpan<byte> name)
    {
        for (var index = 0; index < _fields.Length; index++)
        {
            if (name.SequenceEqual(_fields[index].Name)) return index;
        }

        return -1;
    }

    private sealed record Field(byte[] Name, bool IsListed, NullFields Inner)
    {
        public byte[] NullMember { get; } = [.. ",\""u8, .. Name, .. "\":null"u8];
    }

    /// <summary>One pass over an object. It starts to copy at the first change.</summary>
    private ref struct Edit(ReadOnlySpan<byte> json, ArrayBufferWriter<byte>? buffer)
    {
        // Enough for the conditions of a pod.
        private const int GrowthBytes = 256;

        private readonly ReadOnlySpan<byte> _json = json;
        private JsonCursor _cursor = new(json);
        private ArrayBufferWriter<byte>? _output = buffer;
        private int _copied;

        /// <summary>Returns the result, or null if nothing has changed.</summary>
        public readonly ReadOnlyMemory<byte>? Finish()
        {
            if (_copied == 0) return default(ReadOnlyMemory<byte>?);
            _output!.Write(_json[_copied..]);
            return _output!.WrittenMemory;
        }

        public void VisitValue(NullFields type)
        {
            if (!type.IsEmpty && _cursor.TryPass('{')) VisitMembers(type);
            else if (!type.IsEmpty && _cursor.TryPass('[')) VisitItems(type);
            else _cursor.ReadValue();
        }

        private void VisitItems(NullFields type)
        {
            while (!_cursor.TryPass(']')) VisitValue(type);
        }

        private void VisitMembers(NullFields type)
        {
            var hasMembers = _cursor.Peek() != '}';
            var present = 0UL;
            while (!_cursor.TryPass('}'))
            {
                var index = type.IndexOf(_cursor.ReadName());
                if (index < 0)
                {
                    _cursor.ReadValue();
                    continue;
                }

                present |= 1UL << index;
                VisitValue(type._fields[index].Inner);
            }

            var end = _cursor.Position - 1;
            for (var index = 0; index < type._fields.Length; index++)
            {
                var field = type._fields[index];
                if (!field.IsListed || (present & (1UL << index)) != 0) continue;
                Insert(end, field.NullMember.AsSpan(hasMembers ? 0 : 1));
                hasMembers = true;
            }
        }

        private void Insert(int at, ReadOnlySpan<byte> text)
        {
            _output ??= new ArrayBufferWriter<byte>(_json.Length + GrowthBytes);
            _output.Write(_json[_copied..at]);
            _output.Write(text);
            _copied = at;
        }
    }
}
