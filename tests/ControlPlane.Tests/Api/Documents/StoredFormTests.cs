using System.Buffers;
using System.Text;
using System.Text.Json.Nodes;

namespace ControlPlane.Tests.Api.Documents;

public sealed class StoredFormTests
{
    [Fact]
    public void The_stored_form_is_compact_starts_with_the_kind_and_holds_no_resourceVersion()
    {
        var document = (JsonObject)JsonNode.Parse("""
            { "data": {"k": "<&>ü"}, "metadata": {"name": "a", "resourceVersion": "5"}, "kind": "ConfigMap", "apiVersion": "v1" }
            """)!;
        Assert.Equal("""{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"data":{"k":"<&>ü"}}""",
            Encoding.UTF8.GetString(StoredForm.Encode(document)));
    }

    [Theory]
    [InlineData("""{"apiVersion":"v1","kind":"A","metadata":{"name":"a"},"spec":{}}""",
        """{"apiVersion":"v1","kind":"A","metadata":{"resourceVersion":"42","name":"a"},"spec":{}}""")]
    [InlineData("""{"apiVersion":"v1","kind":"A","metadata":{}}""",
        """{"apiVersion":"v1","kind":"A","metadata":{"resourceVersion":"42"}}""")]
    [InlineData("""{"apiVersion":"\"metadata\":{","kind":"A","metadata":{}}""",
        """{"apiVersion":"\"metadata\":{","kind":"A","metadata":{"resourceVersion":"42"}}""")]
    public void The_revision_is_written_into_metadata(string stored, string expected) =>
        Assert.Equal(
            expected, Encoding.UTF8.GetString(StoredForm.WithResourceVersion(Encoding.UTF8.GetBytes(stored), 42)));

    [Theory]
    [InlineData("""{"apiVersion":"v1","kind":"A","metadata":{"name":"a"},"spec":{}}""", long.MaxValue)]
    [InlineData("""{"apiVersion":"v1","kind":"A","metadata":{}}""", 1)]
    public void The_written_bytes_do_not_depend_on_the_free_space_in_the_buffer(string json, long revision)
    {
        var stored = Encoding.UTF8.GetBytes(json);
        var expected = StoredForm.WithResourceVersion(stored, revision);
        for (var capacity = 1; capacity <= expected.Length + 1; capacity++)
        {
            var output = new ArrayBufferWriter<byte>(capacity);
            StoredForm.WriteWithResourceVersion(output, stored, revision);
            Assert.Equal(expected, output.WrittenSpan.ToArray());
        }
    }

    [Fact]
    public void The_metadata_alone_is_that_of_the_whole_object()
    {
        var random = new Random(1);
        string[] texts = ["a", "\"", "\\", "}", "{", "é", "\"metadata\":{", new('x', 70)];
        for (var i = 0; i < 500; i++)
        {
            var metadata = new JsonObject();
            while (random.Next(4) > 0) metadata[Text()] = new JsonObject { [Text()] = Text() };
            var document = new JsonObject { ["apiVersion"] = Text(), ["kind"] = "A", ["metadata"] = metadata };
            if (random.Next(2) == 0) document["spec"] = new JsonObject { ["metadata"] = new JsonObject() };
            var stored = StoredForm.Encode(document);
            var output = new ArrayBufferWriter<byte>();

            StoredForm.WriteMetadata(output, stored, i);

            var expected = JsonSearch.Find(StoredForm.WithResourceVersion(stored, i), "metadata"u8);
            Assert.Equal(expected, output.WrittenSpan);
        }

        string Text() => string.Concat(random.GetItems(texts, random.Next(1, 4)));
    }

    [Fact]
    public void A_document_without_metadata_gets_an_empty_one()
    {
        var stored = StoredForm.Encode(new JsonObject { ["kind"] = "A", ["apiVersion"] = "v1" });
        Assert.Equal("""{"apiVersion":"v1","kind":"A","metadata":{}}""", Encoding.UTF8.GetString(stored));
    }
}
