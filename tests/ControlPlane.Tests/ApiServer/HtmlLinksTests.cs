using System.IO.Pipelines;
using System.Text;
using ControlPlane.ApiServer.Proxying;

namespace ControlPlane.Tests.ApiServer;

public sealed class HtmlLinksTests
{
    [Theory]
    [InlineData("""<a href="/x">é</a>""", """<a href="/p/x">é</a>""")]
    [InlineData("<IMG alt='/a' SRC='/b'><form\naction=/c>", "<IMG alt='/a' SRC='/p/b'><form\naction=/p/c>")]
    [InlineData("""<a title="a href=/t" href = "/x">""", """<a title="a href=/t" href = "/p/x">""")]
    [InlineData("""<p href="/x">1 < 2 <a data-href="/y""", """<p href="/x">1 < 2 <a data-href="/y""")]
    [InlineData("<script src=/s>'<a href=/x>'</script><a href=/y>",
        "<script src=/p/s>'<a href=/x>'</script><a href=/p/y>")]
    public async Task Only_URL_attributes_change_however_the_page_is_split(string page, string expected)
    {
        var bytes = Encoding.UTF8.GetBytes(page);
        for (var cut = 1; cut < bytes.Length; cut++)
        {
            var pipe = new Pipe(new(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
            var output = new MemoryStream();
            var copying = new HtmlLinks(url => $"/p{url}").CopyAsync(pipe.Reader.AsStream(), output, default);
            await pipe.Writer.WriteAsync(bytes.AsMemory(0, cut));
            await pipe.Writer.WriteAsync(bytes.AsMemory(cut));
            await pipe.Writer.CompleteAsync();
            await copying;
            Assert.Equal(expected, Encoding.UTF8.GetString(output.ToArray()));
        }
    }
}
