using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Sources;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Builds;

public sealed class SourceOriginTests
{
    private const string Repositories = """
        export GIT_CONFIG_GLOBAL=/dev/null
        commit() { git -C $1 add .; git -C $1 -c user.name=a -c user.email=a@b.test commit -q --allow-empty -m $2; }
        for name in shop other empty; do git init -q $name; mkdir $name/api; touch $name/api/file; done
        commit shop first; commit other unrelated; git clone -q shop clone; commit clone second; mkdir plain
        """;

    [Fact]
    public async Task A_directory_has_one_origin_in_every_clone_and_in_a_push()
    {
        using var scratch = new Scratch();
        var stop = TestContext.Current.CancellationToken;
        var created = await BinaryProcess.RunAsync("sh", scratch.DirectoryPath, null, ["-ec", Repositories]);
        Assert.Equal(0, created.ExitCode);
        var push = new GitPush("HEAD", IsForced: false, scratch["clone/.git"]) { Subdirectory = "api" };

        var origin = await ReadAsync("shop/api");

        Assert.Matches("^[0-9a-f]{40,}/api$", origin);
        Assert.Equal(origin, await ReadAsync("clone/api"));
        Assert.Equal(origin, await ReadAsync("plain", GitPush.Parse($"{push}")));
        Assert.NotEqual(origin, await ReadAsync("shop"));
        Assert.NotEqual(origin, await ReadAsync("other/api"));
        Assert.Null(await ReadAsync("empty/api"));
        Assert.Null(await ReadAsync("plain"));

        Task<string?> ReadAsync(string directory, GitPush? pushed = null) =>
            SourceOrigin.ReadAsync(new DeployRequest(scratch[directory]) { Push = pushed }, stop);
    }
}
