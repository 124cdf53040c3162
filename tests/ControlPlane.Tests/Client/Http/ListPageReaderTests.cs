using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Client.Http;

namespace ControlPlane.Tests.Client.Http;

public sealed class ListPageReaderTests
{
    private const string Metadata = """ "metadata":{"resourceVersion":"7","continue":"next"} """;

    [Fact]
    public async Task Items_of_any_size_are_read_wherever_the_buffer_ends()
    {
        var random = new Random((int)PropertyTest.Seed);
        // The first item ends just before the buffer does, so that each following token is split in turn.
        for (var shift = 0; shift < 200; shift++)
        {
            string[] items = [Item(65_300 + shift), Item(0), Item(random.Next(shift % 20 == 0 ? 300_000 : 100))];
            var list = $$"""{"items":[{{string.Join(", ", items)}}],"other":{"items":[{}]},{{Metadata}} }""";
            var read = new List<ResourceObject>();
            var page = new ListPageReader(ConfigMap.Resource, read.Add);
            await page.ReadAsync(new MemoryStream(Encoding.UTF8.GetBytes(list)), default);
            Assert.True(items.SequenceEqual(read.Select(item => Encoding.UTF8.GetString(item.Json.Span))));
            Assert.Equal(7, page.Revision);
            Assert.Equal("next", page.Continue);
        }
    }

    [Fact]
    public async Task Items_are_delivered_before_the_page_is_read()
    {
        var list = $$"""{ {{Metadata}},"items":[{{string.Join(',', Enumerable.Repeat(Item(50_000), 40))}}]}""";
        var body = new MemoryStream(Encoding.UTF8.GetBytes(list));
        var aheadBytes = new List<long>();
        var page = new ListPageReader(
            ConfigMap.Resource, _ => aheadBytes.Add(body.Position - aheadBytes.Count * 50_000));
        await page.ReadAsync(body, default);
        Assert.Equal(40, aheadBytes.Count);
        Assert.InRange(aheadBytes.Max(), 0, 200_000);
    }

    [Theory]
    [InlineData("")]
    [InlineData("[]")]
    [InlineData("""{"items":[""")]
    [InlineData("""{"items":[{"metadata":{""")]
    [InlineData("""{"items":[]""")]
    public Task A_truncated_page_is_an_error(string list) => Assert.ThrowsAnyAsync<JsonException>(() =>
        new ListPageReader(ConfigMap.Resource, _ => { })
            .ReadAsync(new MemoryStream(Encoding.UTF8.GetBytes(list)), default));

    private static string Item(int length) =>
        $$"""{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"text":"{{new string('x', length)}}"}""";
}
