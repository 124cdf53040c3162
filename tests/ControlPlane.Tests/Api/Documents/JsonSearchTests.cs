using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Tests.Api.Documents;

public sealed class JsonSearchTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_search_finds_what_a_parser_finds(bool isIndented)
    {
        var random = new Random(1);
        var options = new JsonSerializerOptions
        {
            WriteIndented = isIndented,
            Encoder = isIndented ? null : JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        };
        for (var round = 0; round < 2_000; round++)
        {
            var json = JsonSerializer.SerializeToUtf8Bytes(Members(3), options);
            Assert.True(JsonSearch.Find(json, "absent"u8).IsEmpty);
            var members = JsonElement.Parse(json).EnumerateObject().ToList();
            foreach (var member in members)
            {
                var found = JsonSearch.Find(json, Encoding.UTF8.GetBytes(member.Name));
                Assert.Equal(member.Value.GetRawText(), Encoding.UTF8.GetString(found));
                Assert.Equal(member.Value.ValueKind == JsonValueKind.String ? member.Value.GetString() : "",
                    JsonSearch.TextOf(found));
                var other = JsonSearch.Find(json, Encoding.UTF8.GetBytes(members[random.Next(members.Count)].Name));
                Assert.True(found == JsonSearch.FindBehind(json, other, Encoding.UTF8.GetBytes(member.Name)));
            }

            var some = members.Where(_ => random.Next(2) == 0).Select(member => member.Name);
            CheckCopyWithout(json, [.. some, "absent"]);
        }

        string Text() => random.GetString("\"\\\\{}[]|,: aé\n", random.Next(12));

        JsonObject Members(int depth) =>
            new(Enumerable.Range(0, random.Next(6)).ToDictionary(index => Text() + index, _ => Value(depth - 1)));

        JsonNode? Value(int depth) => random.Next(depth > 0 ? 6 : 4) switch
        {
            0 => null,
            1 => random.Next() - 0.5,
            2 or 3 => Text(),
            4 => new JsonArray(Value(depth - 1), Value(depth - 1)),
            _ => Members(depth),
        };
    }

    [Fact]
    public void Backslashes_and_brackets_are_handled_at_every_offset_of_a_block()
    {
        for (var lead = 0; lead < 70; lead++)
        {
            for (var count = 0; count < 70; count++)
            {
                // An odd number of backslashes escapes the following quote, so the string continues.
                var text = new string('x', lead) + new string('\\', count) + (count % 2 == 1 ? "\"]}" : "");
                var value = $"{new string('[', count + 1)}\"{text}\"{new string(']', count + 1)}";
                var json = Encoding.UTF8.GetBytes($$"""{"a":{{value}},"b":["}"]}""");
                Assert.Equal(value, Encoding.UTF8.GetString(JsonSearch.Find(json, "a"u8)));
            }
        }
    }

    [Theory]
    [InlineData("""{"spec":{"a":{"node":"inner"}},"node":"outer"}""", "")]
    [InlineData("""{"spec":[{"node":"listed"}]}""", "")]
    [InlineData("""{"other":{"node":"other"},"spec":{"a":1,"node":"n"}}""", "n")]
    public void A_search_stays_in_its_section(string json, string text) =>
        Assert.Equal(text, JsonSearch.TextOf(JsonSearch.Find(Encoding.UTF8.GetBytes(json), "spec"u8, "node"u8)));

    private static void CheckCopyWithout(byte[] json, string[] names)
    {
        var values = new Range[names.Length];
        byte[][] encoded = [.. names.Select(Encoding.UTF8.GetBytes)];
        var copy = JsonSearch.CopyWithout(json, encoded, new byte[json.Length], values);
        var rest = JsonNode.Parse(json)!.AsObject();
        foreach (var name in names) rest.Remove(name);
        Assert.Equal(rest.ToJsonString(), JsonNode.Parse(copy)!.ToJsonString());
        Assert.Equal(encoded.Select(name => JsonSearch.Find(json, name).ToArray()), values.Select(at => json[at]));
    }
}
