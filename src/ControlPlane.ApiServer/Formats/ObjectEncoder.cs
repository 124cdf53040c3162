using System.Buffers;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Tables;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Formats;

/// <summary>Encodes an object with its nulls, as PartialObjectMetadata or as a Table row.</summary>
internal static class ObjectEncoder
{
    private static readonly JsonWriterOptions Options = new()
    {
        SkipValidation = true,
        Encoder = System.Text.Encodings.Web.JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    /// <summary>Adds an object's <see cref="NullFields"/>.</summary>
    public static ResourceObject WithNulls(ResourceObject source) =>
        source.WithContent(NullFields.Of(source.Resource.Kind).AddTo(source.Content));

    /// <summary>Encodes <c>PartialObjectMetadata</c>, copying the metadata bytes without parsing them.</summary>
    public static byte[] PartialMetadata(ResourceObject source, ResponseFormat form)
    {
        var buffer = new ArrayBufferWriter<byte>(512);
        WritePartialMetadata(buffer, source, form.MetaVersion);
        return form.Media == MediaKind.Protobuf
            ? ProtobufTranscoder.TryEncodeJson(buffer.WrittenSpan) ?? []
            : buffer.WrittenSpan.ToArray();
    }

    public static void WritePartialMetadata(IBufferWriter<byte> output, ResourceObject source, string metaVersion)
    {
        output.Write("{\"kind\":\"PartialObjectMetadata\",\"apiVersion\":\"meta.k8s.io/"u8);
        output.Write(metaVersion == "v1" ? "v1"u8 : "v1beta1"u8);
        output.Write("\",\"metadata\":"u8);
        source.WriteMetadata(output);
        output.Write("}"u8);
    }

    /// <summary>One row of a Table: <c>{"cells":[…],"object":…}</c>.</summary>
    public static byte[] TableRow(ResourceObject source, ResponseFormat form, DateTimeOffset now)
    {
        var buffer = new ArrayBufferWriter<byte>(512);
        WriteTableRow(buffer, source, form, now);
        return buffer.WrittenSpan.ToArray();
    }

    public static void WriteTableRow(
        IBufferWriter<byte> output, ResourceObject source, ResponseFormat form, DateTimeOffset now)
    {
        output.Write("{\"cells\":"u8);
        using (var writer = new Utf8JsonWriter(output, Options))
        {
            writer.WriteStartArray();
            foreach (var cell in KindTable.RulesOf(source.Resource).Cells(DocumentForCells(source), now))
            {
                WriteCell(writer, cell);
            }

            writer.WriteEndArray();
        }

        output.Write(",\"object\":"u8);
        switch (form.RowObject)
        {
            case RowObject.None:
                output.Write("null"u8);
                break;
            case RowObject.Object:
                WithNulls(source).WriteJson(output);
                break;
            default:
                WritePartialMetadata(output, source, form.MetaVersion);
                break;
        }

        output.Write("}"u8);
    }

    /// <summary>Writes a Table up to its first row: <c>{"kind":"Table",…,"rows":[</c>.</summary>
    /// <param name="listMetadata">The members of <c>metadata</c>, without braces.</param>
    /// <param name="hasColumns">False for every watch event after the first.</param>
    public static void WriteTableHead(
        IBufferWriter<byte> output,
        ResourceDescriptor resource,
        string metaVersion,
        ReadOnlySpan<byte> listMetadata,
        bool hasColumns)
    {
        output.Write("{\"kind\":\"Table\",\"apiVersion\":\"meta.k8s.io/"u8);
        output.Write(metaVersion == "v1" ? "v1"u8 : "v1beta1"u8);
        output.Write("\",\"metadata\":{"u8);
        output.Write(listMetadata);
        output.Write("},\"columnDefinitions\":"u8);
        if (hasColumns) WriteColumns(output, resource);
        else output.Write("null"u8);
        output.Write(",\"rows\":["u8);
    }

    // managedFields is half of a typical object. Only a custom kind's column can read it, or the resourceVersion.
    private static JsonObject DocumentForCells(ResourceObject source)
    {
        if (source.Resource.Custom is not null) return source.ToDocument();
        var json = source.Content.Span;
        var entries = JsonSearch.Find(json, "metadata"u8, "managedFields"u8);
        if (entries.IsEmpty) return (JsonObject)JsonNode.Parse(json)!;
        var end = JsonSearch.EndOf(json, entries);
        byte[] shorter = [.. json[..(end - entries.Length)], .. "[]"u8, .. json[end..]];
        return (JsonObject)JsonNode.Parse(shorter)!;
    }

    private static void WriteColumns(IBufferWriter<byte> output, ResourceDescriptor resource)
    {
        using var writer = new Utf8JsonWriter(output, Options);
        writer.WriteStartArray();
        foreach (var column in KindTable.ColumnsOf(resource))
        {
            writer.WriteStartObject();
            writer.WriteString("name", column.Name);
            writer.WriteString("type", column.Type);
            writer.WriteString("format", column.Format);
            writer.WriteString("description", "");
            writer.WriteNumber("priority", column.Priority);
            writer.WriteEndObject();
        }

        writer.WriteEndArray();
    }

    private static void WriteCell(Utf8JsonWriter writer, TableCell cell)
    {
        if (cell.Text is not null) writer.WriteStringValue(cell.Text);
        else if (cell.Number is { } number) writer.WriteNumberValue(number);
        else if (cell.Flag is { } flag) writer.WriteBooleanValue(flag);
        else writer.WriteNullValue();
    }
}
