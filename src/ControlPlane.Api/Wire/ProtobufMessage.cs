using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text;

namespace ControlPlane.Api.Wire;

/// <summary>The JSON representation of a message.</summary>
internal enum ProtobufForm
{
    /// <summary>An object with one member per field.</summary>
    Fields,

    /// <summary>The string in field 1.</summary>
    Quantity,

    /// <summary>An RFC 3339 time from seconds (1) and nanos (2). An empty message is an unset time.</summary>
    Time,

    /// <summary>Like <c>Time</c>, with microsecond precision.</summary>
    MicroTime,

    /// <summary>The integer (2) or the string (3), depending on the type (1).</summary>
    IntOrString,

    /// <summary>The raw JSON in field 1.</summary>
    Json,

    /// <summary>The list of strings in field 1.</summary>
    Strings,

    /// <summary>A schema (1) or a list (2), as in a CRD's <c>items</c>.</summary>
    SchemaOrList,

    /// <summary>A boolean (1), unless there is a schema (2), as in <c>additionalProperties</c>.</summary>
    SchemaOrBool,
}

internal enum ProtobufKind
{
    String,
    Int32,
    Int64,
    Bool,
    Double,
    Bytes,
    Message,
    Map,
}

/// <summary>A compiled message of <c>protobuf.json</c>. Immutable.</summary>
internal sealed class ProtobufMessage(string name, ProtobufForm form, ImmutableArray<ProtobufField> fields)
{
    private ProtobufField[][]? _byNameLength;

    public string Name => name;

    public ProtobufForm Form => form;

    /// <summary>Whether an unknown field that has a value is an error, instead of being skipped.</summary>
    public bool IsStrict { get; init; }

    public FrozenDictionary<int, ProtobufField> ByNumber { get; } = fields.ToFrozenDictionary(field => field.Number);

    /// <summary>The fields in descending number order, because the encoder writes backwards.</summary>
    public ImmutableArray<ProtobufField> Descending { get; } = [.. fields.OrderByDescending(field => field.Number)];

    /// <summary>The subset of the fields that are <see cref="ProtobufField.IsInline"/>.</summary>
    public ImmutableArray<ProtobufField> Inline { get; } = [.. fields.Where(field => field.IsInline)];

    /// <summary>Returns the field with a JSON name, or null. Inline fields have none.</summary>
    public ProtobufField? Find(ReadOnlySpan<byte> jsonName)
    {
        var byLength = _byNameLength ??= GroupByNameLength();
        if (jsonName.Length >= byLength.Length) return null;
        foreach (var field in byLength[jsonName.Length])
        {
            if (jsonName[0] == field.Utf8Name[0] && jsonName.SequenceEqual(field.Utf8Name)) return field;
        }

        return null;
    }

    private ProtobufField[][] GroupByNameLength()
    {
        var named = Descending.Where(field => !field.IsInline).ToLookup(field => field.Utf8Name.Length);
        var lengthMax = named.Select(group => group.Key).DefaultIfEmpty().Max();
        return [.. Enumerable.Range(0, lengthMax + 1).Select(length => named[length].ToArray())];
    }
}

/// <summary>One field of a message.</summary>
internal sealed class ProtobufField(ProtobufCatalog catalog, string? messageName)
{
    private ProtobufMessage? _message;

    public required int Number { get; init; }

    /// <summary>The JSON name.</summary>
    public required string Name { get; init; }

    public byte[] Utf8Name => field ??= Encoding.UTF8.GetBytes(Name);

    public required ProtobufKind Kind { get; init; }

    public bool IsRepeated { get; init; }

    /// <summary>
    /// Whether the message's fields are inlined into the parent in JSON, as with <c>volumeSource</c>.
    /// </summary>
    public bool IsInline { get; init; }

    /// <summary>
    /// Whether a zero on the wire is a real value. Go always sends non-pointer fields, so for those it means absent.
    /// </summary>
    public bool KeepsZero { get; init; }

    /// <summary>
    /// The value field (number 2) of a <see cref="ProtobufKind.Map"/> entry. The key is a string with number 1.
    /// </summary>
    public ProtobufField? Value { get; init; }

    /// <summary>The message type of a <see cref="ProtobufKind.Message"/> field.</summary>
    // A race is harmless: both threads compile equivalent messages.
    public ProtobufMessage Message => _message ??= catalog.Get(messageName!);
}
