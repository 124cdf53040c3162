using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;

namespace ControlPlane.Tests.Api.Resources;

public sealed class MetadataReaderTests
{
    [Fact]
    public void Metadata_is_found_at_any_position()
    {
        var json = """{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a","labels":{"}":"{","b":"c"},"uid":"u"},"data":{"metadata":"x"}}"""u8;
        Assert.Equal("""{"name":"a","labels":{"}":"{","b":"c"},"uid":"u"}""",
            Encoding.UTF8.GetString(MetadataReader.Slice(json)));
        Assert.Equal("u", MetadataReader.Uid(json));
        Assert.Equal(new Dictionary<string, string> { ["}"] = "{", ["b"] = "c" }, MetadataReader.Labels(json));
    }

    [Fact]
    public void Missing_fields_read_as_empty()
    {
        Assert.True(MetadataReader.Slice("""{"data":{"metadata":{}}}"""u8).IsEmpty);
        Assert.Equal("", MetadataReader.Uid("""{"metadata":{}}"""u8));
        Assert.Null(MetadataReader.Labels("""{"metadata":{"name":"a"}}"""u8));
    }

    [Fact]
    public void Every_field_equals_what_the_serializer_reads()
    {
        var random = new Random(1);
        string[] strings = ["a", "uid", "name", "\"", "\\", "}]", "é", "\"controller\":true", "deletionTimestamp"];
        for (var i = 0; i < 2000; i++)
        {
            var metadata = Shuffled(
                ("name", Text()), ("namespace", Text()), ("uid", Text()), ("resourceVersion", $"{i}"),
                ("deletionTimestamp", "2026-01-02T03:04:05Z"), ("labels", new JsonObject { [Text()] = Text() }),
                ("annotations", new JsonObject { [Text()] = Text() }), ("finalizers", new JsonArray(Text(), Text())),
                ("ownerReferences", new JsonArray(Owner(), Owner())));
            var document = Shuffled(("data", new JsonObject { ["metadata"] = Text() }), ("kind", "ConfigMap"));
            document.Insert(random.Next(document.Count + 1), "metadata", metadata);
            var json = Encoding.UTF8.GetBytes(document.ToJsonString(new() { WriteIndented = i % 2 == 0 }));

            var expected = JsonSerializer.Deserialize(json, ConfigMap.TypeInfo)!.Metadata;
            Assert.Equal(
                (expected.Name, expected.Namespace ?? "", expected.Uid, expected.IsBeingDeleted),
                (MetadataReader.Name(json), MetadataReader.Namespace(json), MetadataReader.Uid(json),
                    MetadataReader.IsBeingDeleted(json)));
            Assert.Equal(metadata.ContainsKey("resourceVersion") ? i : 0, MetadataReader.ResourceVersion(json));
            Assert.Equal(expected.Labels?.ToList(), MetadataReader.Labels(json)?.ToList());
            Assert.Equal([.. expected.Finalizers ?? []], MetadataReader.Finalizers(json).ToList());
            Assert.Equal([.. expected.OwnerReferences ?? []], MetadataReader.Owners(json).ToList());
            Assert.Equal(expected.ControllerRef?.Uid, MetadataReader.ControllerUid(json));
        }

        string Text() => strings[random.Next(strings.Length)];

        JsonObject Owner() => Shuffled(("apiVersion", Text()), ("kind", Text()), ("name", Text()), ("uid", Text()),
            ("controller", random.Next(2) == 0), ("blockOwnerDeletion", random.Next(2) == 0));

        JsonObject Shuffled(params (string Name, JsonNode Value)[] fields)
        {
            random.Shuffle(fields);
            return new(fields.Where(_ => random.Next(4) > 0)
                .Select(field => KeyValuePair.Create(field.Name, (JsonNode?)field.Value)));
        }
    }
}
