using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Client.Logging;
using ControlPlane.Client.Yaml;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Tests.Platform;

public sealed class TerminalWriterTests
{
    private readonly StringWriter _output = new() { NewLine = "\n" };

    private TerminalWriter Writer => new(_output);

    [Theory]
    [InlineData("a\nb\r\tc", @"a\nb^M\tc")]
    [InlineData("\0\e[8m\u007f\u0085\u009b", @"^@^[[8m\x7f\x85\x9b")]
    [InlineData("\u2028\u2029\u202a\u202e\u2066\u2069", @"\u2028\u2029\u202a\u202e\u2066\u2069")]
    [InlineData("é\u00a0日本 שלום\u200f 👩\u200d💻 C:\\new", "é\u00a0日本 שלום\u200f 👩\u200d💻 C:\\new")]
    public void A_string_is_one_line_without_control_characters(string text, string expected)
    {
        Writer.WriteLine(text);
        Writer.WriteLines([text, expected]);
        Assert.Equal($"{expected}\n{expected}\n{expected}\n", _output.ToString());
    }

    [Fact]
    public void An_interpolated_string_keeps_its_literals_and_escapes_its_holes()
    {
        var name = "a\nb";
        PrintableText bold = $"\e[1m{name}\e[0m";
        Writer.WriteLine($"{bold}\n{name,-5}|{JsonValue.Create(name)}|{1.21,5:F1}");
        Assert.Equal("\e[1ma\\nb\e[0m\na\\nb |a\\nb|  1.2\n", _output.ToString());
    }

    [Fact]
    public void A_quotation_keeps_its_lines_and_marks_the_later_ones()
    {
        Writer.WriteLine($"error: {PrintableText.Quote("one\n\ttwo\e\n")}");
        Assert.Equal("error: one\n  |     two^[\n", _output.ToString());
    }

    [Theory]
    [InlineData("a\u202eb")]
    [InlineData("a\n\u2066b\n")]
    [InlineData("\e\u007f\u009b\u2028é")]
    public void JSON_and_YAML_are_escaped_without_loss(string text)
    {
        var document = new JsonObject { [text] = text };
        Writer.WriteJson(document, new JsonSerializerOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
        foreach (var printed in (string[])[_output.ToString(), YamlDocuments.Write(document)])
        {
            Assert.All(printed.Split('\n'), line => Assert.Equal(PrintableText.Escape(line), line));
            Assert.True(JsonNode.DeepEquals(document, YamlDocuments.Read(printed, "output")[0].Root), printed);
        }
    }

    [Fact]
    public void A_log_entry_is_escaped_and_its_later_lines_are_indented()
    {
        new ConsoleLog(_output).LogInformation("kind {Kind}", "a\e[8m\nb");
        Assert.EndsWith(" kind a^[[8m\n  b\n", _output.ToString());
    }
}
