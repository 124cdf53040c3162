using System.Text.Json;
using ControlPlane.Dashboard.Live;
using CsCheck;

namespace ControlPlane.Tests.Dashboard;

public sealed class SectionTextTests
{
    [Fact]
    public void Applying_every_edit_reproduces_the_content()
    {
        Gen.Int[0, 6].Select(line => $"{line}").Array[0, 8].Select(lines => string.Join('\n', lines)).Array[1, 10]
            .ForAll(texts =>
            {
                var section = new SectionText("s");
                var seen = new List<string>();
                foreach (var text in texts)
                {
                    foreach (var step in section.StepsTo(text.Split('\n')).Split('\n')[..^1])
                    {
                        var read = JsonSerializer.Deserialize(step, LiveJson.Default.SectionStep)!;
                        seen.RemoveRange(read.Start, read.Removed);
                        seen.InsertRange(read.Start, read.Lines);
                    }

                    Assert.Equal(text, string.Join('\n', seen));
                }
            });
    }

    [Fact]
    public void Only_the_lines_that_changed_are_sent()
    {
        var section = new SectionText("s");
        section.StepsTo(["a", "b", "c", "d"]);
        Assert.Equal("""
            {"id":"s","start":1,"removed":1,"lines":["x","y"]}
            {"id":"s","start":4,"removed":1,"lines":[]}

            """, section.StepsTo(["a", "x", "y", "c"]));
        Assert.Empty(section.StepsTo(["a", "x", "y", "c"]));
    }
}
