using System.Buffers;
using System.IO.Pipelines;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Http;

namespace ControlPlane.Tests.ApiServer.Http;

public sealed class WatchFramesTests
{
    private static readonly ResourceObject Map = new(ConfigMap.Resource, "x", "a", "u", 7,
        """{"apiVersion":"v1","kind":"ConfigMap","metadata":{"resourceVersion":"7","name":"a","namespace":"x"}}"""u8.ToArray());

    [Fact]
    public async Task An_event_in_json_is_a_line_around_the_objects_own_bytes()
    {
        var line = await WriteAsync(ResponseFormat.Json, WatchEventType.Modified, Map);
        Assert.Equal(
            $"{{\"type\":\"MODIFIED\",\"object\":{System.Text.Encoding.UTF8.GetString(Map.Json.Span)}}}\n",
            System.Text.Encoding.UTF8.GetString(line));
    }

    [Fact]
    public async Task An_event_in_protobuf_is_length_type_and_envelope()
    {
        ReadOnlySpan<byte> frame = await WriteAsync(
            ResponseFormat.Json with { Media = MediaKind.Protobuf }, WatchEventType.Added, Map);
        Assert.Equal(frame.Length - 4, System.Buffers.Binary.BinaryPrimitives.ReadInt32BigEndian(frame));
        Assert.Equal("0A054144444544", Convert.ToHexString(frame[4..11]));
        Assert.Equal(0x12, frame[11]);
        // Short enough for one-byte lengths.
        Assert.Equal(frame.Length - 13, frame[12]);
        Assert.Equal(0x0a, frame[13]);
        Assert.Equal(frame.Length - 15, frame[14]);
        Assert.Equal("a", ProtobufTranscoder.Decode(frame[15..])["metadata"]!["name"]!.ToString());
    }

    [Theory]
    [InlineData(20_000)]
    [InlineData(200_000)]
    public async Task Lengths_above_one_byte_are_right_too(int length)
    {
        var big = new ResourceObject(ConfigMap.Resource, "x", "a", "u", 7,
            System.Text.Encoding.UTF8.GetBytes(
                $"{{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{{\"name\":\"a\"}},\"data\":{{\"k\":\"{new string('x', length)}\"}}}}"));
        ReadOnlySpan<byte> frame = await WriteAsync(
            ResponseFormat.Json with { Media = MediaKind.Protobuf }, WatchEventType.Added, big);
        Assert.Equal(frame.Length - 4, System.Buffers.Binary.BinaryPrimitives.ReadInt32BigEndian(frame));
        var start = frame.IndexOf("k8s\0"u8);
        Assert.Equal(length, ProtobufTranscoder.Decode(frame[start..])["data"]!["k"]!.ToString().Length);
    }

    [Fact]
    public void An_error_event_holds_a_status()
    {
        var output = new ArrayBufferWriter<byte>();
        new WatchFrames(ConfigMap.Resource, ResponseFormat.Json, TimeProvider.System)
            .WriteError(output, ApiErrors.Expired("too old resource version: 1 (2188)").Status);
        Assert.Equal("""{"type":"ERROR","object":{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":"too old resource version: 1 (2188)","reason":"Expired","code":410}}""" + "\n",
            System.Text.Encoding.UTF8.GetString(output.WrittenSpan));
    }

    private static async Task<byte[]> WriteAsync(ResponseFormat form, WatchEventType type, ResourceObject item)
    {
        var written = new MemoryStream();
        var output = PipeWriter.Create(written);
        await new WatchFrames(ConfigMap.Resource, form, TimeProvider.System)
            .WriteAsync(output, type, new EncodingCache(item), 7, CancellationToken.None);
        await output.CompleteAsync();
        return written.ToArray();
    }
}
