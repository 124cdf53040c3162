using System.Text;
using ControlPlane.ApiServer.Images;

namespace ControlPlane.Tests.ApiServer;

public sealed class ManifestOutlineTests
{
    [Theory]
    [InlineData("'manifests':[]", true, "")]
    [InlineData("'manifests':[{'digest':'m'}]", true, "m")]
    [InlineData("'manifests':null,'config':{'digest':'c'},'Layers':[null,{'digest':'l','urls':['u']}]", false, "l c")]
    [InlineData("'config':{'digest':'c'},'layers':[{'digest':'l','mediaType':'foreign','urls':['u']}]", false, "c")]
    public void The_registry_keeps_the_blobs_that_a_node_would_pull(string fields, bool isIndex, string digests)
    {
        var outline = Parse(fields);
        Assert.Equal(isIndex, outline.IsIndex);
        Assert.Equal(digests, string.Join(' ', outline.Children.Select(child => child.Digest)));
    }

    [Theory]
    [InlineData("'layers':[]")]
    [InlineData("'config':{},'layers':3")]
    [InlineData("'config':{},'mediaType':'text/html'")]
    [InlineData("'config':{},'layers':[],'Layers':[]")]
    [InlineData("'manifests':[{'digest':'a','digest':'b'}]")]
    public void An_invalid_or_ambiguous_manifest_is_rejected(string fields) =>
        Assert.Throws<DistributionException>(() => Parse(fields));

    private static ManifestOutline Parse(string fields) =>
        ManifestOutline.Parse(Encoding.UTF8.GetBytes($"{{'schemaVersion':2,{fields}}}".Replace('\'', '"')));
}
