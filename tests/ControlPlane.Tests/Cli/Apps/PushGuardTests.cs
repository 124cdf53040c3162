using System.Text.Json.Nodes;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Planning;
using ControlPlane.Cli.Apps;
using ControlPlane.Cli.Git;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli.Apps;

public sealed class PushGuardTests
{
    private const string Clones = """
        export GIT_CONFIG_GLOBAL=/dev/null
        commit() { git -C $1 -c user.name=a -c user.email=a@b.test commit -q --allow-empty -m $2; }
        git init -q full; commit full first; git clone -q full stale; commit stale readme
        commit full fix; git -C full rev-parse HEAD
        git clone -q --depth 2 "file://$PWD/full" older
        commit full next; git clone -q --depth 1 "file://$PWD/full" shallow
        """;

    [Theory]
    [InlineData("full", "HEAD", null, "accepted")]
    [InlineData("full", "HEAD~1", null, "accepted")]
    [InlineData("full", "HEAD~2", null, "--force")]
    [InlineData("stale", "HEAD", null, "--force")]
    [InlineData("older", "HEAD~1", null, "--force")]
    [InlineData("shallow", "HEAD", null, "--force")]
    [InlineData("shallow", "HEAD", false, "--unshallow")]
    [InlineData("stale", "HEAD", true, "--force")]
    [InlineData("stale", "HEAD", false, "fastForwardOnly: true")]
    public async Task A_push_must_contain_the_deployed_commit(
        string clone, string revision, bool? setting, string expected)
    {
        using var scratch = new Scratch();
        var stop = TestContext.Current.CancellationToken;
        var fix = await BinaryProcess.RunAsync("sh", scratch.DirectoryPath, null, ["-ec", Clones]);
        var flags = new Dictionary<string, string> { [DeployFlags.Commit] = fix.Output.Trim() };
        var version = new AppVersion("shop", "default", "image", new Dictionary<string, string>(), 80)
        {
            Flags = flags,
            Settings = new(new JsonObject { ["fastForwardOnly"] = setting }),
        };
        var commit = await new GitRepository(scratch[clone]).ResolveAsync(revision, stop);

        Assert.Null(await CheckAsync(isForced: true));
        var outcome = expected == "--force"
            ? (await Assert.ThrowsAsync<UserException>(() => CheckAsync(isForced: false))).Message
            : await CheckAsync(isForced: false);
        Assert.Contains(expected, outcome ?? "accepted");

        Task<string?> CheckAsync(bool isForced) => PushGuard.CheckAsync(
            new GitPush(commit, isForced, scratch[$"{clone}/.git"]), new AppRelease(1, version, "fix", "ann"),
            AppSettings.Empty, stop);
    }
}
