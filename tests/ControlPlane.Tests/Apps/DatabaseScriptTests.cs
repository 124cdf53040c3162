using ControlPlane.Apps.Engines;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Apps;

public sealed class DatabaseScriptTests
{
    private static readonly List<string> Files = [.. Repository.Files("src/ControlPlane.Apps/Engines/Scripts", ".sh")];

    [Fact]
    public async Task ShellCheck_finds_nothing_in_the_scripts()
    {
        var shellCheck = TestImage.FindBinary("shellcheck");
        Assert.SkipWhen(shellCheck is null, "shellcheck is not installed");
        var result = await BinaryProcess.RunAsync(shellCheck, Repository.Root, null, Files);
        Assert.True(result.ExitCode == 0, result.Output + result.Error);
    }

    [Fact]
    public void Every_script_is_embedded_and_named_by_the_code()
    {
        var code = string.Concat(Repository.Files("src", ".cs")
            .Where(path => path.Contains("Database") || path.Contains("WalShipper")).Select(Repository.Read));
        Assert.All(Files.Select(path => Path.GetFileNameWithoutExtension(path)), name =>
        {
            Assert.NotEmpty(DatabaseScripts.Read(name));
            Assert.Matches($"[-\"]{name.Replace("postgres-", "").Replace("redis-", "")}\"", code);
        });
    }

    // Kubernetes would replace $$ with $, and $(NAME) with the value of a variable.
    [Fact]
    public void No_script_of_a_pod_template_has_what_Kubernetes_expands() => Assert.All(DatabaseEngine.All, engine =>
    {
        var archive = DatabaseScripts.Find($"{engine.Name}-archive");
        string?[] scripts =
        [
            engine.Start, engine.PreStop, engine.Probe, engine.Backup, archive, DatabaseMemberScripts.Start,
            DatabaseMemberScripts.PreStop, DatabaseMemberScripts.Probe,
        ];
        Assert.DoesNotMatch(@"\$[$(]", DatabaseEngine.WithPrelude(string.Join('\n', scripts)));
    });
}
