using System.Security.Cryptography;
using System.Text;
using ControlPlane.Databases.Engines;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Databases;

public sealed class DatabaseScriptTests
{
    private const string Scripts = "src/ControlPlane.Databases/Engines/Scripts";

    private static readonly List<string> Files = [.. Repository.Files(Scripts, ".sh")];

    [Fact]
    public async Task ShellCheck_finds_nothing_in_the_scripts()
    {
        var shellCheck = TestImage.FindBinary("shellcheck");
        Assert.SkipWhen(shellCheck is null, "shellcheck is not installed");
        var result = await BinaryProcess.RunAsync(shellCheck, Repository.Root, null, Files);
        Assert.True(result.ExitCode == 0, result.Output + result.Error);
    }

    [Fact]
    public async Task Pyflakes_finds_nothing_in_the_embedded_programs()
    {
        var pyflakes = TestImage.FindBinary("pyflakes3");
        Assert.SkipWhen(pyflakes is null, "pyflakes3 is not installed");
        List<string> programs = [.. Repository.Files(Scripts, ".py")];
        Assert.NotEmpty(programs);
        var result = await BinaryProcess.RunAsync(pyflakes, Repository.Root, null, programs);
        Assert.True(result.ExitCode == 0, result.Output + result.Error);
    }

    [Theory]
    [InlineData("postgres", 6, "6ed8195075dd4fb2")]
    [InlineData("redis", 3, "73dd8a17de8687dc")]
    public void A_script_of_a_pod_template_changes_only_with_its_revision(string name, int revision, string hash)
    {
        var engine = DatabaseEngine.All.Single(one => one.Name == name);
        var actual = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(TemplateScriptsOf(engine))))[..16];
        Assert.True(actual == hash, $"The scripts now have the hash {actual}. If revision {revision} is released, "
            + "raise DatabaseEngine.Revision, or existing databases never get the change. Then update this row.");
        Assert.Equal(revision, engine.Revision);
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
    public void No_script_of_a_pod_template_has_what_Kubernetes_expands() =>
        Assert.All(DatabaseEngine.All, engine => Assert.DoesNotMatch(@"\$[$(]", TemplateScriptsOf(engine)));

    private static string TemplateScriptsOf(DatabaseEngine engine)
    {
        List<string?> scripts = [engine.Start, engine.PreStop, engine.Probe, engine.Backup];
        scripts.Add(DatabaseEngine.BackupCleanup);
        if (engine == DatabaseEngine.Postgres)
        {
            scripts.Add(DatabaseEngine.Archive);
            scripts.AddRange(DatabaseMemberScripts.Start, DatabaseMemberScripts.PreStop, DatabaseMemberScripts.Probe);
            scripts.AddRange(DatabaseMemberScripts.UpgradeExport, DatabaseMemberScripts.UpgradeImport);
        }

        return DatabaseEngine.WithPrelude(string.Join('\n', scripts));
    }
}
