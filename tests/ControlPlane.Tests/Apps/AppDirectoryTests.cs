using System.Formats.Tar;
using System.IO.Compression;
using System.Net.Sockets;
using System.Text;
using ControlPlane.Apps.Settings;
using ControlPlane.Builds.Sources;
using ControlPlane.Harness;
using ControlPlane.Images.Publishing;

namespace ControlPlane.Tests.Apps;

public sealed class AppDirectoryTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("app-").FullName;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("utf-8", "\n")]
    [InlineData("utf-8", "\r")]
    [InlineData("utf-16", "\r\n")]
    public void A_Procfile_is_read_as_any_editor_saves_it(string encoding, string newline)
    {
        var path = Path.Combine(_root, "Procfile");
        var text = "# note\n\n Web :\tserve é:$PORT # x \nmail_queue:work".Replace("\n", newline);
        File.WriteAllText(path, text, Encoding.GetEncoding(encoding));
        Assert.Equal("[mail-queue, work][web, serve é:$PORT # x]", string.Concat(Procfile.Read(path)));
    }

    [Theory]
    [InlineData("web: a\nWEB: b", "Procfile:2: the process \"web\" is defined twice")]
    [InlineData("\nweb python app.py", "Procfile:2: \"web python app.py\" is not NAME: COMMAND")]
    [InlineData("web:", "Procfile:1:")]
    public void An_invalid_Procfile_line_is_named(string text, string message) => Assert.StartsWith(
        message, Assert.Throws<UserException>(() => Procfile.Read(Write("Procfile", text))).Message);

    [Fact]
    public void A_Procfile_that_is_no_text_is_named() => Assert.StartsWith("Procfile:1: not UTF-8 text",
        Assert.Throws<NotTextException>(() => Procfile.Read(Write("Procfile", "web: a\0b"))).Message);

    [Theory]
    [InlineData("*.log", "a.log .log a.log/b", "d/a.log a.logs")]
    [InlineData("**/*.log", "a.log d/e/a.log", "alog")]
    [InlineData("**.log", "a.log d/a.log", "a")]
    [InlineData("/tmp/ ./x/../y", "tmp tmp/a y", "d/tmp tmps x")]
    [InlineData("*/temp? a/**/z b/**", "d/temp1 a/z a/b/c/z b/c", "temp1 d/e/temp1 a/bz b")]
    [InlineData("*.md !README*.md README-secret.md", "a.md README-secret.md", "README.md")]
    [InlineData(@"*.py[cod] [^a-y] \[x] a+(b)", "a.pyc z [x] a+(b)", "a.py x aab")]
    [InlineData("* !src .", "a .env", "src src/a")]
    [InlineData("*a*a*a*a*a*a*a*a*a*a*a*a*b", "aaaaaaaaaaaab", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa")]
    public void Ignore_patterns_follow_the_rules_of_Docker(string patterns, string excluded, string included)
    {
        var ignore = new DockerIgnore(patterns.Split(' ').Select(pattern => ("", pattern)));
        Assert.Equal(excluded, string.Join(' ', $"{excluded} {included}".Split(' ').Where(ignore.Excludes)));
    }

    [Fact]
    public void An_invalid_ignore_pattern_is_named()
    {
        Write(".dockerignore", "a\n[b");
        var error = Assert.Throws<UserException>(() => AppFiles.List(_root, Stop));
        Assert.StartsWith(".dockerignore:2: \"[b\"", error.Message);
    }

    [Fact]
    public async Task A_layer_is_reproducible_and_has_no_ignored_files_cluster_keys_or_link_targets()
    {
        foreach (var name in "a cache/x cache/keep/y .git/x data/pki/ca.key data/kubeconfig".Split(' ')) Write(name);
        Write(".dockerignore", ".dockerignore\ncache\n!cache/keep");
        File.SetUnixFileMode(Write("run"), UnixFileMode.UserRead | UnixFileMode.UserExecute);
        File.CreateSymbolicLink(Path.Combine(_root, "link"), "data");
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Bind(new UnixDomainSocketEndPoint(Path.Combine(_root, "socket")));
        Assert.Empty((await BinaryProcess.RunAsync("mkfifo", _root, null, ["pipe"])).Error);

        var paths = AppFiles.List(_root, Stop);
        await using FileStream first = File.Create(Write("1")), second = File.Create(Write("2"));
        var source = DirectoryLayer.EntriesOf(_root, paths);
        var layer = new DirectoryLayer(source, 0, first, Stop);
        Assert.Equal(layer.Blob.Digest, new DirectoryLayer(source, 0, second, Stop).Blob.Digest);
        using var tar = new TarReader(new GZipStream(await layer.Blob.OpenAsync(Stop), CompressionMode.Decompress));
        var entries = "";
        while (tar.GetNextEntry() is { } entry) entries += $" {entry.Name[3..]}:{Convert.ToString((int)entry.Mode, 8)}";
        Assert.Equal(" /:755 /a:644 /cache/:755 /cache/keep/:755 /cache/keep/y:644 /link:755 /run:755", entries);
    }

    [Theory]
    [InlineData("./a//b/", "a/b")]
    [InlineData("/../../a/b/../c", "a/c")]
    [InlineData(@"**/\[a", @"**/\[a")]
    public void A_path_is_normalized_within_the_root(string path, string expected) =>
        Assert.Equal(expected, SlashPath.Normalize(path));

    private string Write(string name, string text = "")
    {
        var path = Path.Combine(_root, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        return path;
    }
}
