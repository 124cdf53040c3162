using System.Formats.Tar;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Builds a stand-in for Docker Hub's <c>busybox</c> from this host's binary.</summary>
internal static class BusyBoxImage
{
    /// <param name="programs">Further programs of this host to include.</param>
    public static TestImage Build(params string[] programs)
    {
        var binary = TestImage.FindBinary("busybox");
        Assert.SkipWhen(binary is null, "busybox is not installed");
        var links = ((string[])["sh", "cat", "sleep", "mkdir", "tar", "du", "rm", "chmod"])
            .Select(name => TestImage.Link(TarEntryType.SymbolicLink, $"bin/{name}", binary));
        var binaries = TestImage.Binaries(["busybox", .. programs]);
        return TestImage.Of([], [binaries, TestImage.Layer([.. links])], TestImage.Gzip);
    }

    /// <summary>Writes an image in the format of <c>docker save</c>.</summary>
    public static void Save(this TestImage image, string path, string name)
    {
        var layers = string.Join(',', image.Layers.Select((_, index) => $"\"{index + 1}\""));
        var manifest = $$"""[{"Config": "0", "RepoTags": ["{{name}}"], "Layers": [{{layers}}]}]""";
        var files = image.Layers.Prepend(image.Config).Select((content, index) =>
            new PaxTarEntry(TarEntryType.RegularFile, $"{index}") { DataStream = new MemoryStream(content) });
        File.WriteAllBytes(path, TestImage.Layer([TestImage.Text("manifest.json", manifest), .. files]));
    }
}
