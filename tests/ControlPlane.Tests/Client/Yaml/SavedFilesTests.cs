using System.Text;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Tests.Client.Yaml;

/// <summary>Tests files as editors, shells and templates produce them. The expected values are kubectl's.</summary>
[Trait("System", "Any")]
public sealed class SavedFilesTests
{
    [Theory]
    [InlineData("d:\n  k: |\n    \n  j: b\n", """{"d":{"k":"","j":"b"}}""")]
    [InlineData("d:\n  k: |\n        \n  j: b\n", """{"d":{"k":"","j":"b"}}""")]
    [InlineData("d:\n  k: |+\n    \n\n  j: b\n", """{"d":{"k":"\n\n","j":"b"}}""")]
    [InlineData("d:\n  k: |\n    \n      a\n      b\n", """{"d":{"k":"\na\nb\n"}}""")]
    [InlineData("d:\n  k: \"a\n  b\"\n", """{"d":{"k":"a b"}}""")]
    [InlineData("d:\n  k: 'a\nb'\n  n: 0x10\n", """{"d":{"k":"a b","false":16}}""")]
    [InlineData("d:\n  k: a\n   \tb\n", """{"d":{"k":"a b"}}""")]
    [InlineData("k: \"a\n\tb\"\n", """{"k":"a b"}""")]
    [InlineData("k: \"a\"#c\n", """{"k":"a"}""")]
    [InlineData("k: |#c\n a\n", """{"k":"a\n"}""")]
    [InlineData("k: {a: b}#c\n", """{"k":{"a":"b"}}""")]
    [InlineData("d:\n  k: {a: b,\nc: d\n}\n", """{"d":{"k":{"a":"b","c":"d"}}}""")]
    [InlineData("&x k: a\nj: *x\n", """{"k":"a","j":"k"}""")]
    [InlineData("k: &x a\n*x : b\n", """{"k":"a","a":"b"}""")]
    [InlineData("a: b\na: b\n", """{"a":"b"}""")]
    [InlineData("{\"a\": 1, \"a\": 1}", """{"a":1}""")]
    [InlineData("# one file\n---\n\uFEFFa: b\n", """{"a":"b"}""")]
    [InlineData("k: ! 1\n", """{"k":"1"}""")]
    [InlineData("k: [echo, Result:, done]\n", """{"k":["echo","Result:","done"]}""")]
    public void Yaml_is_read_as_kubectl_reads_it(string yaml, string json) =>
        Assert.Equal(json, Assert.Single(YamlDocuments.Read(yaml, "f")).Root.ToJsonString());

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    [InlineData("utf-16BE")]
    [InlineData("utf-32")]
    [InlineData("utf-32BE")]
    public void Every_unicode_encoding_is_read_with_its_mark(string name)
    {
        var document = YamlDocuments.Read(Encoding.GetEncoding(name).GetBytes("\uFEFFk: caf\u00e9 \uFFFD\r\n"), "f")[0];
        Assert.Equal("caf\u00e9 \uFFFD", document.Root["k"]!.ToString());
    }

    [Theory]
    [InlineData("latin1", 2)]
    [InlineData("utf-16", 1)]
    [InlineData("utf-32BE", 1)]
    public void Another_encoding_is_never_guessed(string name, int line)
    {
        var bytes = Encoding.GetEncoding(name).GetBytes(name == "latin1" ? "a: b\nk: caf\u00e9\n" : "a: b\n");
        var error = Assert.Throws<ManifestException>(() => YamlDocuments.Read(bytes, "f"));
        Assert.Equal($"f:{line}: not UTF-8 text; save the file as UTF-8", error.Message);
    }

    [Theory]
    [InlineData("k: [http://a/b?c]", "quote text that contains : ?")]
    [InlineData("k: [::1]", "quote text that contains : ?")]
    [InlineData("k: &a.b c", "name an anchor with only letters")]
    public void What_kubectl_rejects_gets_its_line_and_a_remedy(string line, string remedy)
    {
        var error = Assert.Throws<ManifestException>(() => YamlDocuments.Read($"a: b\n{line}\n", "f"));
        Assert.Equal(2, error.Line);
        Assert.Contains(remedy, error.Message);
    }

    [Theory]
    [InlineData("a: 1\nb:\u00a02\nc: 3\n", "f:2:3: a no-break space")]
    [InlineData("a:\u00a01\nb: 2\n", "f:1:3: a no-break space")]
    [InlineData("a:\n\u00a0\u00a0b: 2\n", "f:2:1: a no-break space")]
    [InlineData("// c\n{\"a\": 1}", "f:1:1: JSON does not allow comments")]
    [InlineData("{\"a\": 1, // c\n\"b\": 2}", "f:1:10: JSON does not allow comments")]
    [InlineData("k: \"a\"#c\nj: 1\nj: 2\n", "f:3:1: key \"j\" is already set on line 2")]
    [InlineData("""{"a": "\ud83d"}""", @"f:1:7: a \u escape in this string is an unpaired surrogate")]
    [InlineData("""{"\ude00": 1}""", @"f:1:2: a \u escape in this string is an unpaired surrogate")]
    [InlineData("""{"a": 1e999}""", "f:1:7: the number is too large")]
    public void An_error_names_its_cause(string text, string expected) =>
        Assert.StartsWith(expected, Assert.Throws<ManifestException>(() => YamlDocuments.Read(text, "f")).Message);

    [Fact]
    public void A_field_is_located_after_a_comment_without_a_space() =>
        Assert.Equal((3, 3), YamlDocuments.Read("k: \"a\"#c\nspec:\n  x: 1\n", "f")[0].Locate("spec.x"));
}
