using System.Formats.Tar;
using System.Text.Json.Nodes;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance;

/// <summary>An image that runs any of this host's programs, once the host's <c>/usr</c> is mounted into it.</summary>
internal static class HostImage
{
    public const string Volume = "{name: usr, hostPath: {path: /usr}}";
    public const string Mount = "{name: usr, mountPath: /usr, readOnly: true}";

    /// <summary>Builds the image. Its own command sleeps, so it also serves for sandboxes.</summary>
    public static TestImage Build()
    {
        var busybox = TestImage.FindBinary("busybox");
        Assert.SkipWhen(busybox is null, "busybox is not installed");
        var program = new PaxTarEntry(TarEntryType.RegularFile, "sleep")
        {
            DataStream = new MemoryStream(File.ReadAllBytes(busybox)),
            Mode = (UnixFileMode)0x1ed,
        };
        var links = ((string[])["bin", "sbin", "lib", "lib64"])
            .Select(name => TestImage.Link(TarEntryType.SymbolicLink, name, $"usr/{name}"));
        return TestImage.Of(new() { ["Cmd"] = new JsonArray("/sleep", "100000") },
            [TestImage.Layer([program, .. links])], TestImage.Gzip);
    }
}
