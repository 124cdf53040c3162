using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using DotNext.Buffers;
using MessagePack;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using static Microsoft.AspNetCore.SignalR.Protocol.HubProtocolConstants;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// The server's side of SignalR's MessagePack protocol, for a hub that only streams to its clients. ASP.NET Core's
/// implementation generates code at run time, which a native binary cannot. A test compares the two.
/// </summary>
internal sealed class MessagePackProtocol : IHubProtocol
{
    // Each message follows its size as a varint.
    private const int PrefixSizeMaxBytes = 5;

    private const int ErrorResult = 1, VoidResult = 2;

    public string Name => "messagepack";

    public int Version => 2;

    public TransferFormat TransferFormat => TransferFormat.Binary;

    public bool IsVersionSupported(int version) => version <= Version;

    public bool TryParseMessage(
        ref ReadOnlySequence<byte> input, IInvocationBinder binder, [NotNullWhen(true)] out HubMessage? message)
    {
        message = null;
        while (message is null && TryReadFrame(ref input, out var frame))
        {
            try
            {
                message = Parse(new MessagePackReader(frame), binder);
            }
            catch (Exception error) when (
                error is MessagePackSerializationException or EndOfStreamException or OverflowException)
            {
                throw new InvalidDataException($"the MessagePack message is invalid: {error.Message}", error);
            }
        }

        return message is not null;
    }

    public ReadOnlyMemory<byte> GetMessageBytes(HubMessage message) =>
        HubProtocolExtensions.GetMessageBytes(this, message);

    public void WriteMessage(HubMessage message, IBufferWriter<byte> output)
    {
        using var body = new PoolingArrayBufferWriter<byte>();
        var writer = new MessagePackWriter(body);
        Write(ref writer, message);
        writer.Flush();
        var size = body.WrittenCount;
        for (; size >= 0x80; size >>= 7) output.Write([(byte)(size | 0x80)]);
        output.Write([(byte)size]);
        output.Write(body.WrittenMemory.Span);
    }

    private static bool TryReadFrame(ref ReadOnlySequence<byte> input, out ReadOnlySequence<byte> frame)
    {
        frame = default;
        var reader = new SequenceReader<byte>(input);
        var size = 0L;
        for (var index = 0; index < PrefixSizeMaxBytes; index++)
        {
            if (!reader.TryRead(out var part)) return false;
            size |= (part & 0x7FL) << (7 * index);
            if (part >= 0x80) continue;
            if (reader.Remaining < size) return false;
            frame = input.Slice(reader.Position, size);
            input = input.Slice(frame.End);
            return true;
        }

        throw new InvalidDataException($"the size of a message takes more than {PrefixSizeMaxBytes} bytes");
    }

    // Returns null for a type that the hub has no use for, such as an item of an upload.
    private static HubMessage? Parse(MessagePackReader reader, IInvocationBinder binder)
    {
        reader.ReadArrayHeader();
        var type = reader.ReadInt32();
        if (type == PingMessageType) return PingMessage.Instance;
        if (type == CloseMessageType) return new CloseMessage(reader.ReadString());
        if (type is not (InvocationMessageType or StreamInvocationMessageType or CancelInvocationMessageType))
        {
            return null;
        }

        // The headers.
        MessagePackValues.Skip(ref reader);
        var id = reader.ReadString() is { Length: > 0 } given ? given : null;
        if (id is null && type != InvocationMessageType) throw new InvalidDataException("the invocation ID is missing");
        if (type == CancelInvocationMessageType) return new CancelInvocationMessage(id!);
        var target = reader.ReadString() ?? throw new InvalidDataException("the method's name is missing");
        try
        {
            var arguments = ReadArguments(ref reader, binder.GetParameterTypes(target));
            return type == InvocationMessageType
                ? new InvocationMessage(id, target, arguments) : new StreamInvocationMessage(id!, target, arguments);
        }
        catch (Exception error)
        {
            // SignalR fails this call and keeps the connection.
            return new InvocationBindingFailureMessage(id, target, ExceptionDispatchInfo.Capture(error));
        }
    }

    private static object?[] ReadArguments(ref MessagePackReader reader, IReadOnlyList<Type> types)
    {
        var count = reader.ReadArrayHeader();
        if (count != types.Count) throw new InvalidDataException($"expected {types.Count} arguments, got {count}");
        var arguments = new object?[count];
        for (var index = 0; index < count; index++) arguments[index] = MessagePackValues.Read(ref reader, types[index]);
        return arguments;
    }

    private static void Write(ref MessagePackWriter writer, HubMessage message)
    {
        switch (message)
        {
            case StreamItemMessage item:
                WriteHead(ref writer, 4, StreamItemMessageType, item);
                MessagePackValues.Write(ref writer, item.Item);
                break;
            case CompletionMessage { Error: { } error } completion:
                WriteHead(ref writer, 5, CompletionMessageType, completion);
                writer.Write(ErrorResult);
                writer.Write(error);
                break;
            case CompletionMessage { HasResult: false } completion:
                WriteHead(ref writer, 4, CompletionMessageType, completion);
                writer.Write(VoidResult);
                break;
            case PingMessage:
                WriteHead(ref writer, 1, PingMessageType);
                break;
            case CloseMessage close:
                WriteHead(ref writer, 3, CloseMessageType);
                writer.Write(close.Error is "" ? null : close.Error);
                writer.Write(close.AllowReconnect);
                break;
            default:
                throw new NotSupportedException($"the hub only streams, and cannot send {message}");
        }
    }

    private static void WriteHead(
        ref MessagePackWriter writer, int fieldCount, int type, HubInvocationMessage? invocation = null)
    {
        writer.WriteArrayHeader(fieldCount);
        writer.Write(type);
        if (invocation is null) return;
        writer.WriteMapHeader(0);
        writer.Write(invocation.InvocationId);
    }
}
