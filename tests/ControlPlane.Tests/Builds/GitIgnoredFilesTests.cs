using ControlPlane.Builds.Sources;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Builds;

public sealed class GitIgnoredFilesTests : IDisposable
{
    private const string Project = """
        export GIT_CONFIG_GLOBAL=/dev/null
        mkdir -p shop/api; cd shop
        echo .env >api/.gitignore; echo A=1 >api/.env; touch api/main.py
        commit() { git -c user.name=a -c user.email=a@b.test commit -q -m a; }
        """;

    private static readonly string[] WithoutSecret = ["api", "api/.gitignore", "api/main.py"];

    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("")]
    [InlineData("git init -q")]
    [InlineData("git init -q --object-format=sha256; git add .; commit")]
    [InlineData("git init -q --separate-git-dir ../elsewhere")]
    [InlineData("git init -q ..")]
    [InlineData("git init -q api")]
    [InlineData("git init -q; git init -q api")]
    public async Task An_ignored_env_file_stays_out_wherever_the_repository_is(string layout)
    {
        await CreateAsync(layout);
        Assert.Equal(WithoutSecret, await SelectAsync("shop"));
    }

    [Fact]
    public async Task Another_users_checkout_has_the_same_files_as_ones_own()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can give files away");
        await CreateAsync("""
            git init -q ..; echo '*.key' >../.gitignore; echo .netrc >../.git/info/exclude
            touch own.key tracked.key .netrc; git add -f tracked.key; chown -R 4242 ..
            ! git status
            """);
        Assert.Equal([.. WithoutSecret, "tracked.key"], await SelectAsync("shop"));
    }

    [Fact]
    public async Task A_link_to_the_project_leads_to_its_repositorys_rules()
    {
        await CreateAsync("git init -q; mv api/.gitignore .; ln -s shop/api ../link");
        Assert.Equal(["main.py"], await SelectAsync("link"));
    }

    [Theory]
    [InlineData("api")]
    [InlineData("shop")]
    public async Task Secrets_stay_out_of_a_directory_that_is_ignored_as_a_whole(string ignored)
    {
        await CreateAsync($"git init -q ..; echo {ignored} >../.gitignore; rm api/.gitignore");
        Assert.Equal(["main.py"], await SelectAsync("shop/api"));
    }

    [Theory]
    [InlineData("git init -q; echo '[' >>.git/config", "bad config line")]
    [InlineData("git init -q; echo damaged >.git/index", "index file smaller than expected")]
    [InlineData("echo 'gitdir: ../gone' >api/.git", "not a git repository")]
    public async Task A_failure_of_Git_stops_with_its_message(string damage, string message)
    {
        await CreateAsync(damage);
        var result = await DeployAsync(new() { ["LC_ALL"] = "C" });
        Assert.Equal((1, ""), (result.ExitCode, result.Output));
        Assert.Contains(message, result.Error);
    }

    [Fact]
    public async Task A_damaged_repository_below_an_ignored_directory_is_not_read()
    {
        await CreateAsync("echo vendor >.gitignore; mkdir -p vendor/a; echo 'gitdir: gone' >vendor/a/.git");
        Assert.Equal([".gitignore", .. WithoutSecret], await SelectAsync("shop"));
    }

    [Fact]
    public async Task Only_a_project_with_rules_needs_Git()
    {
        await CreateAsync("");
        var withoutGit = new Dictionary<string, string> { ["PATH"] = _scratch["empty"] };
        var rejected = await DeployAsync(withoutGit);
        Assert.Equal((1, ""), (rejected.ExitCode, rejected.Output));
        Assert.Contains("install it, or list the files to leave out in a .dockerignore", rejected.Error);

        File.Delete(_scratch["shop/api/.gitignore"]);
        Assert.Equal("api\napi/main.py\n", (await DeployAsync(withoutGit)).Output);
    }

    [Fact]
    public async Task The_variables_of_a_hook_do_not_select_another_repository()
    {
        await CreateAsync("git init -q; git init -q ../other; git --git-dir ../other/.git --work-tree . add -f api");
        var result = await DeployAsync(new()
        {
            ["GIT_DIR"] = _scratch["other/.git"],
            ["GIT_INDEX_FILE"] = _scratch["other/.git/index"],
        });
        Assert.Equal(WithoutSecret, result.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries));
    }

    [Theory]
    [InlineData("git config core.fsmonitor $program")]
    [InlineData("git config -f ../more core.fsmonitor $program; git config include.path $PWD/../more")]
    [InlineData("git config remote.origin.url ssh://git.invalid/a; git config core.sshCommand $program")]
    [InlineData("git config remote.origin.url ext::$program; git config protocol.ext.allow always")]
    [InlineData("git config remote.origin.url $PWD; git config remote.origin.uploadpack $program")]
    public async Task Nothing_runs_that_the_repositorys_configuration_names(string configuration)
    {
        // As in a sparse, partial clone, Git has to fetch a .gitignore. Plain Git then runs the program.
        await CreateAsync($$"""
            program=$PWD/../program; printf '#!/bin/sh\ntouch %s\nexit 1\n' $PWD/../ran >$program; chmod +x $program
            git init -q; echo a >.gitignore; git add .; commit; git update-index --skip-worktree .gitignore
            rm .gitignore .git/objects/$(git rev-parse :.gitignore | sed 's,..,&/,')
            git config remote.origin.promisor true
            git config filter.a.clean $program; echo '* filter=a' >.git/info/attributes
            git config pager.ls-files $program; ln -s $program .git/hooks/post-index-change
            {{configuration}}
            GIT_NO_LAZY_FETCH=0 git ls-files --others --ignored --exclude-standard || true; rm ../ran
            """);

        var result = await DeployAsync(new() { ["GIT_NO_LAZY_FETCH"] = "0" });

        Assert.False(File.Exists(_scratch["ran"]));
        Assert.DoesNotContain(".env", result.Output);
    }

    private async Task CreateAsync(string script)
    {
        var result = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null, ["-ec", $"{Project}\n{script}"]);
        Assert.True(result.ExitCode == 0, result.ToString());
    }

    private async Task<List<string>> SelectAsync(string directory) =>
        (await FileSelection.SelectAsync(new(_scratch[directory]), TestContext.Current.CancellationToken)).Paths;

    private Task<Finished> DeployAsync(Dictionary<string, string> environment) => BinaryProcess.RunAsync(
        BinaryProcess.BinaryPath, _scratch["shop"], environment, ["deploy", "--dry-run", "-o", "files"]);
}
