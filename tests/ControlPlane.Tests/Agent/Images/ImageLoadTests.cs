using System.Diagnostics;
using System.Formats.Tar;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Agent.Images;
using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using ControlPlane.Images;
using static ControlPlane.Harness.Images.TestImage;

namespace ControlPlane.Tests.Agent.Images;

/// <summary>Tests image documents and archives as other tools write them.</summary>
public sealed class ImageLoadTests : IDisposable
{
    private static readonly TestImage Image = Of([], [Layer(Text("a", "1"))]);

    private static readonly byte[] Saved = Layer(
        new PaxTarEntry(TarEntryType.RegularFile, "l.tar") { DataStream = new MemoryStream(Image.Layers[0]) },
        new PaxTarEntry(TarEntryType.RegularFile, "c.json") { DataStream = new MemoryStream(Image.Config) },
        Text("manifest.json", """[{"Config":"c.json","RepoTags":null,"Layers":["l.tar"]}]"""));

    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public void Each_field_of_a_configuration_may_be_null_or_absent()
    {
        var whole = JsonNode.Parse("""
            {"User":"1","Env":["A=b"],"Entrypoint":["e"],"Cmd":"c","Volumes":{"/data":{}},"WorkingDir":"/w",
             "StopSignal":"9","Labels":{},"ExposedPorts":{}}
            """)!.AsObject();
        static ImageExecConfig Read(JsonNode? config) =>
            ImageConfig.Parse(Encoding.UTF8.GetBytes($$"""{"config":{{config?.ToJsonString() ?? "null"}}}""")).Program;
        Assert.Equal(["e", "c", "/data"], Read(whole).BuildArgv([], []).AddRange(Read(whole).Volumes).ToList());
        Assert.Empty(Read(null).BuildArgv([], []));
        foreach (var (name, _) in whole)
        {
            var nulled = whole.DeepClone().AsObject();
            var absent = whole.DeepClone().AsObject();
            nulled[name] = null;
            absent.Remove(name);
            foreach (var program in (ImageExecConfig[])[Read(nulled), Read(absent)])
            {
                Assert.Equal(name is "Env" or "Entrypoint" or "Cmd" or "Volumes" ? 3 : 4,
                    program.Variables.Length + program.BuildArgv([], []).Length + program.Volumes.Length);
            }
        }

        Assert.Empty(ImageConfig.Parse("""{"rootfs":{"diff_ids":null}}"""u8).Layers);
        Assert.False(ImageManifest.Parse("""{"manifests":null,"layers":null,"config":{"urls":null}}"""u8).IsIndex);
    }

    [Theory]
    [InlineData("plain")]
    [InlineData("gzip")]
    [InlineData("zstd")]
    [InlineData("xz")]
    [InlineData("bzip2")]
    public async Task An_archive_is_loaded_from_a_stream_however_it_is_compressed(string format)
    {
        var bytes = format switch
        {
            "plain" => Saved,
            "gzip" => Gzip(Saved),
            "zstd" => Zstd(Saved),
            _ => CompressWith(format),
        };
        var localImages = new LocalImages(_scratch["data"], TimeProvider.System);
        var loaded = await localImages.LoadAsync(new MemoryStream(bytes), "-", ImageReference.Parse("web:2"), default);
        Assert.Equal("docker.io/library/web:2", Assert.Single(loaded).Name);
        Assert.Empty(Directory.EnumerateFileSystemEntries(Path.Combine(_scratch["data"], "images", "incoming")));
        await Assert.ThrowsAsync<InvalidDataException>(() => localImages.LoadAsync(
            new MemoryStream(bytes[..(bytes.Length / 3)]), "-", ImageReference.Parse("web:3"), default));
    }

    [Fact]
    public async Task The_data_directory_of_dev_leads_to_its_agent_and_a_foreign_one_is_rejected()
    {
        var agent = Directory.CreateDirectory(Path.Combine(_scratch["dev"], "agent")).FullName;
        File.WriteAllText(Path.Combine(agent, "agent-id"), "1");
        Directory.CreateDirectory(Path.Combine(_scratch["other"], "documents"));
        File.WriteAllBytes(_scratch["web.tar"], Saved);
        var output = new StringWriter();
        var terminal = new Terminal(output, output, TextReader.Null);
        Task<int> LoadAsync(string data) => CommandTree.RunAsync(
            CommandTree.Create(terminal),
            ["image", "load", _scratch["web.tar"], "--name", "web:1", "--data", _scratch[data]], terminal);

        Assert.Equal(0, await LoadAsync("dev"));
        Assert.Single(new LocalImages(agent, TimeProvider.System).List());
        output.GetStringBuilder().Clear();
        string[] list = ["image", "list", "-o", "json", "--data", _scratch["dev"]];
        Assert.Equal(0, await CommandTree.RunAsync(CommandTree.Create(terminal), list, terminal));
        Assert.Equal("docker.io/library/web:1", (string?)JsonNode.Parse(output.ToString())!["items"]![0]!["name"]);
        Assert.Equal(1, await LoadAsync("other"));
        Assert.Contains("is not the data directory of an agent", output.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_agent_that_starts_deletes_staged_files_only_if_no_image_is_being_loaded()
    {
        var ofAgent = new ImageStore(_scratch.DirectoryPath, TimeProvider.System);
        var staged = Directory.CreateDirectory(Path.Combine(ofAgent.Incoming, "layer")).FullName;
        using var input = new InterruptedStream(Saved, ofAgent.CleanUpStaging);

        var images = new LocalImages(_scratch.DirectoryPath, TimeProvider.System);
        var name = ImageReference.Parse("app:1");
        Assert.Single(await images.LoadAsync(input, "stdin", name, TestContext.Current.CancellationToken));
        Assert.True(input.WasRead);
        Assert.True(Directory.Exists(staged));

        ofAgent.CleanUpStaging();
        Assert.False(Directory.Exists(staged));
    }

    private byte[] CompressWith(string program)
    {
        Assert.SkipWhen(FindBinary(program) is null, $"{program} is not installed");
        File.WriteAllBytes(_scratch["plain"], Saved);
        using var process = Process.Start(
            new ProcessStartInfo(program, ["-c", _scratch["plain"]]) { RedirectStandardOutput = true })!;
        using var packed = new MemoryStream();
        process.StandardOutput.BaseStream.CopyTo(packed);
        return packed.ToArray();
    }

    private sealed class InterruptedStream(byte[] content, Action onRead) : MemoryStream(content)
    {
        public bool WasRead { get; private set; }

        public override int Read(byte[] buffer, int offset, int count)
        {
            WasRead = true;
            onRead();
            return base.Read(buffer, offset, count);
        }
    }
}
