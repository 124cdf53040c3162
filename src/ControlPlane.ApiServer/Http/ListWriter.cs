using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Http;

/// <summary>Streams a list item by item in any format. Memory use is bounded by the largest item.</summary>
/// <param name="sizes">Null for a list that is too small to be worth remembering.</param>
internal sealed class ListWriter(ListPage page, ResourceDescriptor resource, ResponseFormat form, IYamlCodec? yaml,
    ProtobufSizes? sizes, DateTimeOffset now)
{
    private static readonly JsonWriterOptions Pretty = new()
    {
        Indented = true,
        SkipValidation = true,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    private static readonly GroupVersionKind PartialKind = new("meta.k8s.io", "v1", "PartialObjectMetadata");

    private readonly byte[] _stored = StoredForm.HeadOf(resource.Kind.ApiVersion, resource.Kind.Kind);
    private readonly NullFields _nulls = NullFields.Of(resource.Kind);
    private readonly ArrayBufferWriter<byte> _item = new();

    private GroupVersionKind ItemKind => form.Shape == ResponseShape.Object ? resource.Kind : PartialKind;

    public Task WriteAsync(PipeWriter output, CancellationToken cancellationToken) => form switch
    {
        { Media: MediaKind.Yaml } => WriteYamlAsync(output, cancellationToken),
        { Media: MediaKind.Protobuf } => WriteProtobufAsync(output, cancellationToken),
        { IsPretty: true } => WritePrettyAsync(output, cancellationToken),
        _ => WriteJsonAsync(output, cancellationToken),
    };

    private async Task WriteJsonAsync(PipeWriter output, CancellationToken cancellationToken)
    {
        WriteHead(output);
        for (var i = 0; i < page.Records.Count; i++)
        {
            if (i > 0) output.Write(","u8);
            var rest = WriteItem(output, page.Records[i]);
            // The connection's buffer must not hold a copy of a whole large object.
            if (rest.Length > ChunkedWriter.SizeBytes) await output.WriteChunkedAsync(rest, cancellationToken);
            else output.Write(rest.Span);
            await output.SendWhenFullAsync(cancellationToken);
        }

        output.Write("]}"u8);
        await output.SendAsync(cancellationToken);
    }

    private async Task WritePrettyAsync(PipeWriter output, CancellationToken cancellationToken)
    {
        // Flush in chunks, so that a slow reader holds only one item's text and not its parsed document.
        var buffer = new ArrayBufferWriter<byte>(ChunkedWriter.SizeBytes);
        using var writer = new Utf8JsonWriter(buffer, Pretty);
        writer.WriteStartObject();
        foreach (var (name, value) in Envelope())
        {
            writer.WritePropertyName(name);
            if (value is not JsonArray { Count: 0 } || name is not ("items" or "rows"))
            {
                if (value is null) writer.WriteNullValue();
                else value.WriteTo(writer);
                continue;
            }

            writer.WriteStartArray();
            foreach (var record in page.Records)
            {
                ItemOf(record).WriteTo(writer);
                writer.Flush();
                if (buffer.WrittenCount < ChunkedWriter.SizeBytes) continue;
                await output.WriteChunkedAsync(buffer.WrittenMemory, cancellationToken);
                buffer.ResetWrittenCount();
                await Task.Yield();
            }

            writer.WriteEndArray();
        }

        writer.WriteEndObject();
        writer.Flush();
        await output.WriteChunkedAsync(buffer.WrittenMemory, cancellationToken);
    }

    // YAML responses have sorted keys, so the items are in the middle of the document.
    private async Task WriteYamlAsync(PipeWriter output, CancellationToken cancellationToken)
    {
        foreach (var (name, value) in Envelope().OrderBy(member => member.Key, StringComparer.Ordinal))
        {
            if (value is not JsonArray { Count: 0 } || name is not ("items" or "rows") || page.Records.Count == 0)
            {
                output.Write(yaml!.Encode(new JsonObject { [name] = value?.DeepClone() }));
                continue;
            }

            output.Write(Encoding.UTF8.GetBytes($"{name}:\n"));
            foreach (var record in page.Records)
            {
                await output.WriteChunkedAsync(yaml!.Encode(new JsonArray(ItemOf(record))), cancellationToken);
                await Task.Yield();
            }
        }

        await output.SendAsync(cancellationToken);
    }

    // Protobuf is length-prefixed, so an item of unknown size is encoded twice: once to measure it and once to send it.
    // Keeping the items in between would cost each reader the size of the list.
    private async Task WriteProtobufAsync(PipeWriter output, CancellationToken cancellationToken)
    {
        var encoder = new DirectProtobufEncoder();
        long size = 0;
        long sizeAtYield = 0;
        Func<Record, int> measure = record => EncodeItem(record, encoder).Length;
        foreach (var record in page.Records)
        {
            var length = sizes?.GetOrAdd(record, ItemKind, measure) ?? measure(record);
            size += ProtobufTranscoder.ItemHead(length).Length + length;
            if (size - sizeAtYield < ChunkedWriter.SizeBytes) continue;
            sizeAtYield = size;
            await Task.Yield();
        }

        var frame = Envelope();
        frame.Remove("items");
        output.Write(ProtobufTranscoder.TryEncodeListHead(frame, size));
        foreach (var record in page.Records)
        {
            var item = EncodeItem(record, encoder);
            var head = ProtobufTranscoder.ItemHead(item.Length);
            size -= head.Length + item.Length;
            output.Write(head);
            if (item.Length > ChunkedWriter.SizeBytes) await output.WriteChunkedAsync(item, cancellationToken);
            else output.Write(item.Span);
            await output.SendWhenFullAsync(cancellationToken);
        }

        Invariant.That(size == 0);
        output.Write(ProtobufTranscoder.ListEnd);
        await output.SendAsync(cancellationToken);
    }

    private ReadOnlyMemory<byte> EncodeItem(Record record, DirectProtobufEncoder encoder)
    {
        _item.ResetWrittenCount();
        var isWhole = form.Shape == ResponseShape.Object;
        if (isWhole) StoredForm.WriteWithResourceVersion(_item, record.Value.Span, record.Modified.Value);
        else ObjectEncoder.WritePartialMetadata(_item, StoredObjects.ToObject(resource, record), form.MetaVersion);
        Invariant.That(ProtobufTranscoder.TryEncodeItemJson(_item.WrittenSpan, ItemKind, encoder, out var item));
        return item;
    }

    // Returns the list without its items.
    private JsonObject Envelope()
    {
        var buffer = new ArrayBufferWriter<byte>(512);
        WriteHead(buffer);
        buffer.Write("]}"u8);
        return (JsonObject)JsonNode.Parse(buffer.WrittenSpan)!;
    }

    private JsonNode ItemOf(Record record)
    {
        var buffer = new ArrayBufferWriter<byte>(record.Value.Length + 256);
        buffer.Write(WriteItem(buffer, record).Span);
        return JsonNode.Parse(buffer.WrittenSpan)!;
    }

    // Writes everything up to the first item.
    private void WriteHead(IBufferWriter<byte> output)
    {
        switch (form.Shape)
        {
            case ResponseShape.Table:
                ObjectEncoder.WriteTableHead(output, resource, form.MetaVersion, Metadata(), hasColumns: true);
                return;
            case ResponseShape.PartialObjectMetadata or ResponseShape.PartialObjectMetadataList:
                WriteKind(output, "PartialObjectMetadataList", $"meta.k8s.io/{form.MetaVersion}");
                break;
            default:
                WriteKind(
                    output, CustomKind.Of(resource)?.ListKind ?? $"{resource.Kind.Kind}List", resource.Kind.ApiVersion);
                break;
        }

        output.Write(Metadata());
        output.Write("},\"items\":["u8);
    }

    // Writes an item or its prefix, and returns the remaining bytes for the caller to write.
    private ReadOnlyMemory<byte> WriteItem(IBufferWriter<byte> output, Record record)
    {
        switch (form.Shape)
        {
            case ResponseShape.Table:
                // Each write to a connection takes its lock, so the parts are joined first.
                _item.ResetWrittenCount();
                ObjectEncoder.WriteTableRow(_item, StoredObjects.ToObject(resource, record), form, now);
                return _item.WrittenMemory;
            case ResponseShape.PartialObjectMetadata or ResponseShape.PartialObjectMetadataList:
                _item.ResetWrittenCount();
                ObjectEncoder.WritePartialMetadata(_item, StoredObjects.ToObject(resource, record), form.MetaVersion);
                return _item.WrittenMemory;
            default:
                // Items omit kind and apiVersion, unless they are custom objects.
                output.Write(resource.Custom is null ? "{\"metadata\":{"u8 : _stored);
                var members = _nulls.AddTo(record.Value, _item)[_stored.Length..];
                var separator = members.Span[0] == (byte)'}' ? "" : ",";
                Write(output, $"\"resourceVersion\":\"{record.Modified}\"{separator}");
                return members;
        }
    }

    // Returns the members of the list's metadata, without braces.
    private byte[] Metadata() => ResponseWriter.ListMetadata(page.Revision, page.Continue, page.RemainingCount);

    private static void WriteKind(IBufferWriter<byte> output, string kind, string apiVersion) =>
        Write(output, $"{{\"kind\":\"{kind}\",\"apiVersion\":\"{apiVersion}\",\"metadata\":{{");

    private static void Write(IBufferWriter<byte> output, string text) => Encoding.UTF8.GetBytes(text, output);
}
