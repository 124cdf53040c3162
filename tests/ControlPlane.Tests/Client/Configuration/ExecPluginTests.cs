using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Client.Configuration;

/// <summary>Runs a shell script as a kubeconfig's exec plug-in. Its tokens are t1, t2 and so on.</summary>
public sealed class ExecPluginTests : IDisposable
{
    private const string Version = "client.authentication.k8s.io/v1";
    private const string Entry = $"command: ./login, apiVersion: {Version}";

    private readonly Scratch _scratch = new();
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero));

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public void A_token_is_reused_until_shortly_before_it_expires()
    {
        WriteLogin(new() { ["token"] = "t$run", ["expirationTimestamp"] = "2030-01-01T0$run:00:00Z" });
        var config = Resolve(Entry);
        _time.Advance(TimeSpan.FromSeconds(3_589));
        Assert.Equal("t1", config.BearerToken!());
        _time.Advance(TimeSpan.FromSeconds(2));
        Assert.Equal("t2", config.BearerToken());
        Assert.Equal("t2", config.BearerToken());
        Assert.Null(config.ClientCertificate);
    }

    [Theory]
    [InlineData("t2", true)]
    [InlineData("t3", false)]
    public async Task A_rejected_request_is_repeated_once_with_a_new_token(string valid, bool succeeds)
    {
        WriteLogin(new() { ["token"] = "t$run" });
        var server = new TokenServer(valid);
        using var connection = new ApiConnection(Resolve(Entry), server);
        var sending = connection.FetchAsync(HttpMethod.Post, "/api");
        if (succeeds) await sending;
        else Assert.Equal(401, (await Assert.ThrowsAsync<ApiException>(() => sending)).Status.Code);
        Assert.Equal(["t1", "t2"], server.Received);
    }

    [Fact]
    public void A_new_certificate_is_announced_to_the_connections()
    {
        var first = WriteCertificateLogin("2030-01-01T01:00:00Z");
        var config = Resolve(Entry);
        var changes = 0;
        config.Exec!.CertificateChanged += () => changes++;
        Assert.Equal(first, config.ClientCertificate!().Thumbprint);

        var second = WriteCertificateLogin("2030-01-01T02:00:00Z");
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Equal("", config.BearerToken!());
        Assert.Equal(1, changes);
        Assert.Equal(second, config.ClientCertificate().Thumbprint);
    }

    [Fact]
    public void The_plugin_gets_its_arguments_variables_and_cluster()
    {
        WriteLogin(new() { ["token"] = "$1,$2,$TEAM" }, "echo \"$KUBERNETES_EXEC_INFO\" >info");
        var config = Resolve($"{Entry}, args: ['a b', 7], env: [{{name: TEAM, value: c}}], provideClusterInfo: true");
        Assert.Equal("a b,7,c", config.BearerToken!());
        var info = JsonNode.Parse(File.ReadAllText(_scratch["info"]));
        Assert.Equal(Version, info.Text("apiVersion"));
        Assert.False(info.Flag("spec", "interactive"));
        Assert.Equal("https://a.test", info.Text("spec", "cluster", "server"));
    }

    [Theory]
    [InlineData(Entry, "exit 3", "./login exited with code 3")]
    [InlineData(Entry, "echo Welcome", "did not print JSON")]
    [InlineData(Entry, "", "returned no token and no client certificate")]
    [InlineData($"{Entry}beta1", "", $"did not print an ExecCredential of {Version}beta1")]
    [InlineData($"{Entry}alpha1", "", $"set it to {Version}")]
    [InlineData($"{Entry}, interactiveMode: Always", "", "standard input is not a terminal")]
    [InlineData($"command: login-of-nobody, apiVersion: {Version}, installHint: ask IT", "", "was not found; ask IT")]
    public void A_failure_names_the_user_and_the_cause(string entry, string prelude, string expected)
    {
        WriteLogin([], prelude);
        var error = Assert.Throws<KubeConfigException>(() => Resolve(entry));
        Assert.StartsWith($"{_scratch["kubeconfig"]}: user \"u\": ", error.Message);
        Assert.Contains(expected, error.Message);
    }

    [Fact]
    public void A_daemon_does_not_run_the_plugin()
    {
        WriteLogin(new() { ["token"] = "t$run" });
        Assert.Throws<KubeConfigException>(() => FileWith(Entry).Resolve());
        Assert.False(File.Exists(_scratch["runs"]));
    }

    private KubeConfig FileWith(string entry) => KubeConfig.FromText($$"""
        current-context: x
        contexts: [{name: x, context: {cluster: c, user: u} }]
        clusters: [{name: c, cluster: {server: 'https://a.test'} }]
        users: [{name: u, user: {exec: { {{entry}} } } }]
        """, _scratch["kubeconfig"]);

    private ClientConfig Resolve(string entry) =>
        FileWith(entry).ResolveForUser(null, new ExecOptions(HasTerminal: false) { Time = _time });

    private string WriteCertificateLogin(string expiry)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=ann", key, HashAlgorithmName.SHA256);
        using var certificate = request.CreateSelfSigned(_time.GetUtcNow(), _time.GetUtcNow().AddDays(1));
        WriteLogin(new()
        {
            ["clientCertificateData"] = certificate.ExportCertificatePem(),
            ["clientKeyData"] = key.ExportPkcs8PrivateKeyPem(),
            ["expirationTimestamp"] = expiry,
        });
        return certificate.Thumbprint;
    }

    private void WriteLogin(JsonObject status, string prelude = "")
    {
        var printed = new JsonObject { ["kind"] = "ExecCredential", ["apiVersion"] = Version, ["status"] = status };
        File.WriteAllText(_scratch["source"], $"""
            #!/bin/sh
            cd {_scratch.DirectoryPath}
            echo >>runs
            run=$(grep -c '' runs)
            {prelude}
            cat <<END
            {printed.ToJsonString()}
            END

            """);

        // A file that this process writes can still be open in another test's fork, and exec then fails with ETXTBSY.
        using var install = Process.Start("install", [_scratch["source"], _scratch["login"]]);
        install.WaitForExit();
    }

    private sealed class TokenServer(string valid) : HttpMessageHandler
    {
        public List<string?> Received { get; } = [];

        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            Received.Add(request.Headers.Authorization?.Parameter);
            var code = Received[^1] == valid ? HttpStatusCode.OK : HttpStatusCode.Unauthorized;
            return Task.FromResult(new HttpResponseMessage(code));
        }
    }
}
