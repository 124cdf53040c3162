using System.Text;
using ControlPlane.Harness;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;
using ControlPlane.Images.Registries;

namespace ControlPlane.Tests.Apps;

[Trait("System", "Any")]
public sealed class DockerLoginsTests : IDisposable
{
    private readonly Scratch _scratch = new();
    private readonly List<string> _calls = [];
    private readonly List<string> _warnings = [];

    public DockerLoginsTests() => File.WriteAllText(_scratch["config.json"], """
        {"credsStore": "of-nobody", "credHelpers": {"cloud.test": "cloud"},
         "auths": {"plain.test": {"username": "ann", "password": "stored"}, "cloud.test": {}}}
        """);

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("cloud.test/a", "docker-credential-cloud get cloud.test")]
    [InlineData("plain.test:5000/a", "docker-credential-of-nobody get plain.test:5000")]
    [InlineData("python:3", "docker-credential-of-nobody get https://index.docker.io/v1/")]
    public void The_helper_of_a_registry_runs_once(string image, string call)
    {
        var logins = WithHelper(0, """{"ServerURL": "", "Username": "bob", "Secret": "s"}""");
        Assert.Equal(new RegistryLogin("bob", "s"), logins.Find(ImageReference.Parse(image)));
        Assert.NotNull(logins.Find(ImageReference.Parse(image)));
        Assert.Equal([call], _calls);
    }

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    public void A_file_that_PowerShell_has_saved_is_read(string encoding)
    {
        const string Config = """{"auths": {"plain.test": {"username": "ann", "password": "stored"}}}""";
        File.WriteAllText(_scratch["config.json"], Config, Encoding.GetEncoding(encoding));
        var logins = new DockerLogins(_scratch["config.json"]);
        Assert.Equal("stored", logins.Find(ImageReference.Parse("plain.test/a"))?.Password);
    }

    [Fact]
    public void A_helper_can_return_an_identity_token() => Assert.Equal("s",
        WithHelper(0, """{"Username": "<token>", "Secret": "s"}""").Find(ImageReference.Parse("a"))?.IdentityToken);

    [Theory]
    [InlineData(1, "credentials not found in native keychain\n", 0)]
    [InlineData(1, "the keychain is locked\n", 1)]
    [InlineData(0, "Welcome", 1)]
    public void Without_a_login_from_the_helper_the_file_counts(int exitCode, string output, int warningCount)
    {
        Assert.Equal("stored", WithHelper(exitCode, output).Find(ImageReference.Parse("plain.test/a"))?.Password);
        Assert.Equal(warningCount, _warnings.Count);
    }

    [Fact]
    public void A_missing_helper_is_named_but_is_not_needed_for_the_registry_of_the_cluster()
    {
        var logins = new DockerLogins(_scratch["config.json"]) { OnWarning = _warnings.Add };
        Assert.Null(logins.Find(ImageReference.Parse("controlplane.internal/default/a")));
        Assert.Empty(_warnings);
        Assert.Null(logins.Find(ImageReference.Parse("python:3")));
        Assert.Contains("docker-credential-of-nobody was not found", Assert.Single(_warnings));
    }

    private DockerLogins WithHelper(int exitCode, string output) => new(_scratch["config.json"])
    {
        OnWarning = _warnings.Add,
        Run = program =>
        {
            _calls.Add($"{program.Command} {string.Join(' ', program.Arguments)} {program.Input}");
            return (exitCode, output);
        },
    };
}
