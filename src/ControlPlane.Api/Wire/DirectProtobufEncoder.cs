using System.Buffers;
using System.Buffers.Text;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Wire;

/// <summary>
/// The fast path of <see cref="ProtobufEncoder"/>: it encodes serialized JSON without parsing it into nodes. Fields are
/// written in the order of the JSON, which decoders accept. Reusable, but not thread-safe.
/// </summary>
internal sealed class DirectProtobufEncoder
{
    private const int VarintSizeMax = 10;
    private const int LengthDelimited = 2;

    private byte[] _buffer = [];
    private int _length;

    /// <summary>The result of the last call, valid until the next.</summary>
    public ReadOnlyMemory<byte> Written => _buffer.AsMemory(0, _length);

    /// <summary>
    /// Encodes an object without an envelope. Returns false if it does not match the message, or has a type that only
    /// the schemas of CRDs use.
    /// </summary>
    public bool TryEncode(ReadOnlySpan<byte> json, ProtobufMessage message)
    {
        _length = 0;
        Reserve(json.Length + VarintSizeMax);
        var cursor = new JsonCursor(json);
        return message.Form == ProtobufForm.Fields && TryWriteFields(ref cursor, message);
    }

    private bool TryWriteFields(ref JsonCursor cursor, ProtobufMessage message)
    {
        var opening = cursor.Position;
        if (!cursor.TryPass('{')) return false;
        while (!cursor.TryPass('}'))
        {
            var field = message.Find(cursor.ReadName());
            if (field is null || cursor.Peek() == 'n') cursor.ReadValue();
            else if (!TryWriteField(ref cursor, field)) return false;
        }

        // The members of an inline message are in the same object, so it is read again.
        foreach (var field in message.Inline)
        {
            cursor.Position = opening;
            var before = _length;
            var start = Begin(field.Number);
            if (!TryWriteFields(ref cursor, field.Message)) return false;
            if (_length == start) _length = before;
            else End(start);
        }

        return true;
    }

    private bool TryWriteField(ref JsonCursor cursor, ProtobufField field)
    {
        if (field.Kind == ProtobufKind.Map) return TryWriteEntries(ref cursor, field);
        if (!field.IsRepeated) return TryWriteValue(ref cursor, field);
        if (!cursor.TryPass('[')) return false;
        while (!cursor.TryPass(']'))
        {
            if (cursor.Peek() == 'n' || !TryWriteValue(ref cursor, field)) return false;
        }

        return true;
    }

    private bool TryWriteEntries(ref JsonCursor cursor, ProtobufField field)
    {
        if (!cursor.TryPass('{')) return false;
        while (!cursor.TryPass('}'))
        {
            var start = Begin(field.Number);
            WriteBytes(1, cursor.ReadName());
            if (cursor.Peek() == 'n') cursor.ReadValue();
            else if (!TryWriteValue(ref cursor, field.Value!)) return false;
            End(start);
        }

        return true;
    }

    private bool TryWriteValue(ref JsonCursor cursor, ProtobufField field)
    {
        if (field.Kind == ProtobufKind.Message)
        {
            var start = Begin(field.Number);
            var isWritten = field.Message.Form == ProtobufForm.Fields
                ? TryWriteFields(ref cursor, field.Message)
                : TryWriteSpecial(cursor.ReadValue(), field.Message.Form);
            End(start);
            return isWritten;
        }

        var value = cursor.ReadValue();
        return field.Kind switch
        {
            ProtobufKind.String => TryWriteString(field.Number, value),
            ProtobufKind.Int32 or ProtobufKind.Int64 => TryWriteInteger(field.Number, value),
            ProtobufKind.Bool => TryWriteBool(field.Number, value),
            ProtobufKind.Bytes => TryWriteBase64(field.Number, value),
            _ => false,
        };
    }

    private bool TryWriteSpecial(ReadOnlySpan<byte> value, ProtobufForm form)
    {
        switch (form)
        {
            case ProtobufForm.Quantity:
                return TryWriteString(1, value);
            case ProtobufForm.Time or ProtobufForm.MicroTime:
                if (!Timestamps.TryParse(JsonSearch.TextOf(value), out var instant)) return false;
                WriteNumber(1, instant.ToUnixTimeSeconds());
                WriteNumber(2, instant.Ticks % TimeSpan.TicksPerSecond * TimeSpan.NanosecondsPerTick);
                return true;
            case ProtobufForm.IntOrString:
                var isString = value[0] == '"';
                WriteNumber(1, isString ? 1 : 0);
                return TryWriteInteger(2, isString ? "0"u8 : value) && TryWriteString(3, isString ? value : "\"\""u8);
            case ProtobufForm.Json:
                WriteBytes(1, value);
                return true;
            case ProtobufForm.Strings:
                return TryWriteStrings(value);
            default:
                return false;
        }
    }

    private bool TryWriteStrings(ReadOnlySpan<byte> array)
    {
        var cursor = new JsonCursor(array);
        if (!cursor.TryPass('[')) return false;
        while (!cursor.TryPass(']'))
        {
            if (!TryWriteString(1, cursor.ReadValue())) return false;
        }

        return true;
    }

    private bool TryWriteString(int number, ReadOnlySpan<byte> value)
    {
        if (value is not [(byte)'"', .. var text, _]) return false;
        if (!text.Contains((byte)'\\'))
        {
            WriteBytes(number, text);
            return true;
        }

        var start = Begin(number);
        Reserve(text.Length);
        var reader = new Utf8JsonReader(value);
        reader.Read();
        _length += reader.CopyString(_buffer.AsSpan(_length));
        End(start);
        return true;
    }

    private bool TryWriteInteger(int number, ReadOnlySpan<byte> value)
    {
        if (!Utf8Parser.TryParse(value, out long integer, out var length) || length < value.Length) return false;
        WriteNumber(number, integer);
        return true;
    }

    private bool TryWriteBool(int number, ReadOnlySpan<byte> value)
    {
        if (value[0] is not ((byte)'t' or (byte)'f')) return false;
        WriteNumber(number, value[0] == 't' ? 1 : 0);
        return true;
    }

    private bool TryWriteBase64(int number, ReadOnlySpan<byte> value)
    {
        if (value is not [(byte)'"', .. var text, _]) return false;
        if (text.Contains((byte)'\\')) text = Encoding.UTF8.GetBytes(JsonSearch.TextOf(value));
        var start = Begin(number);
        Reserve(text.Length);
        var status = Base64.DecodeFromUtf8(text, _buffer.AsSpan(_length), out _, out var count);
        _length += count;
        End(start);
        return status == OperationStatus.Done;
    }

    private void WriteNumber(int number, long value)
    {
        Reserve(2 * VarintSizeMax);
        _length = PutVarint(_length, (ulong)number << 3);
        _length = PutVarint(_length, (ulong)value);
    }

    private void WriteBytes(int number, ReadOnlySpan<byte> bytes)
    {
        Reserve((2 * VarintSizeMax) + bytes.Length);
        _length = PutVarint(_length, ((ulong)number << 3) | LengthDelimited);
        _length = PutVarint(_length, (ulong)bytes.Length);
        bytes.CopyTo(_buffer.AsSpan(_length));
        _length += bytes.Length;
    }

    // Writes a tag, leaves one byte for the length, and returns the offset of the content.
    private int Begin(int number)
    {
        Reserve(VarintSizeMax + 1);
        _length = PutVarint(_length, ((ulong)number << 3) | LengthDelimited) + 1;
        return _length;
    }

    // Fills in the length. The content moves if that takes more than one byte.
    private void End(int start)
    {
        var size = _length - start;
        var extraCount = BitOperations.Log2((uint)size) / 7;
        if (extraCount > 0)
        {
            Reserve(extraCount);
            _buffer.AsSpan(start, size).CopyTo(_buffer.AsSpan(start + extraCount));
            _length += extraCount;
        }

        PutVarint(start - 1, (ulong)size);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int PutVarint(int at, ulong value)
    {
        for (; value >= 0x80; value >>= 7) _buffer[at++] = (byte)(value | 0x80);
        _buffer[at] = (byte)value;
        return at + 1;
    }

    private void Reserve(int count)
    {
        if (_buffer.Length - _length >= count) return;
        Array.Resize(ref _buffer, Math.Max(_length + count, _buffer.Length + (_buffer.Length / 2)));
    }
}
