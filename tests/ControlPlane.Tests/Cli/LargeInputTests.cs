using System.IO.Pipelines;
using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;
using ControlPlane.Images;
using ControlPlane.Tests.ApiServer;

namespace ControlPlane.Tests.Cli;

/// <summary>The inputs are finite, so that a missing limit fails a test and does not exhaust the host.</summary>
public sealed class LargeInputTests(ServerFixture server) : IClassFixture<ServerFixture>, IDisposable
{
    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("apply -f LARGE CLUSTER")]
    [InlineData("apply -f - CLUSTER")]
    [InlineData("plan LARGE CLUSTER")]
    [InlineData("delete -f LARGE CLUSTER")]
    [InlineData("app password on --stdin -a web CLUSTER")]
    [InlineData("app config set --from-env-file LARGE -a web CLUSTER")]
    [InlineData("notify set - CLUSTER")]
    [InlineData("keys revoke --file LARGE CLUSTER")]
    [InlineData("get pods --kubeconfig LARGE")]
    [InlineData("get @LARGE CLUSTER")]
    [InlineData("import LARGE")]
    [InlineData("simulate --nodes LARGE --trace LARGE")]
    [InlineData("backup list DIRECTORY --identity LARGE")]
    [InlineData("server --config LARGE")]
    public async Task An_input_beyond_its_limit_is_rejected(string line)
    {
        await using (var sparse = File.Create(_scratch["large"])) sparse.SetLength(1L << 30);
        var kubeconfig = CommandRunner.WriteKubeconfig(_scratch, $"{server.Address}", ServerFixture.AdminToken);
        var words = line.Split(' ').Select(word => word.Replace("LARGE", _scratch["large"])
            .Replace("CLUSTER", $"--kubeconfig={kubeconfig}").Replace("DIRECTORY", _scratch.DirectoryPath));
        using var input = new StreamReader(_scratch["large"]);

        var result = await CommandRunner.RunAsync([.. words], input);

        Assert.Equal(ExitCode.Failed, result.ExitCode);
        Assert.Matches(@"is larger than \d+ [KM]iB; ", result.Error);
    }

    [Fact]
    public void A_pipe_is_read_up_to_the_limit_and_little_further()
    {
        Assert.Equal(100_000, BoundedInput.ReadOrNull(PipeOf(new MemoryStream(new byte[100_000])), 100_000)?.Length);
        var source = new MemoryStream(new byte[1 << 20]);
        Assert.Null(BoundedInput.ReadOrNull(PipeOf(source), 100_000));
        Assert.InRange(source.Position, 100_001, 200_000);
    }

    [Theory]
    [InlineData("", false)]
    [InlineData("y\ny\ny\ny\n", false)]
    [InlineData("011234\0 ", true)]
    public async Task A_piped_image_is_copied_to_its_end_only_if_it_is_an_archive(string checksum, bool isArchive)
    {
        var content = new byte[3 << 20];
        foreach (var (index, letter) in checksum.Index()) content[148 + index] = (byte)letter;
        var source = new MemoryStream(content);
        var error = await Record.ExceptionAsync(async () =>
        {
            await using var copy = await ArchiveInput.OpenAsync(
                PipeOf(source), () => File.Create(_scratch["copy"]), TestContext.Current.CancellationToken);
        });
        Assert.Equal(isArchive ? null : "it is not a tar file", error?.Message);
        Assert.Equal(isArchive, content.AsSpan().SequenceEqual(File.ReadAllBytes(_scratch["copy"])));
    }

    [Fact]
    public async Task A_response_file_is_expanded_unless_it_includes_itself()
    {
        File.WriteAllText(_scratch["flags"], "# A comment\n--client=1\r\n-o \"json\"\n");
        Assert.Contains("clientVersion", (await CommandRunner.RunAsync(["version", $"@{_scratch["flags"]}"])).Output);

        File.WriteAllText(_scratch["flags"], $"@{_scratch["flags"]}");
        Assert.Contains("nested too deeply", (await CommandRunner.RunAsync([$"@{_scratch["flags"]}"])).Error);
    }

    private static Stream PipeOf(Stream source) => PipeReader.Create(source).AsStream();
}
