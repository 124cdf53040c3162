using System.Security.Cryptography.X509Certificates;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Conformance.Etcd;
using ControlPlane.Harness;
using ControlPlane.Harness.Backends;

namespace ControlPlane.Conformance.Security;

/// <summary>Tests revocation, a short rotation and OIDC on one real server with real clients.</summary>
public sealed class CredentialTests : IDisposable
{
    private readonly Scratch _scratch = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _scratch.Dispose();

    [SlowFact]
    public async Task A_revoked_administrator_loses_the_api_the_etcd_port_the_dashboard_and_open_streams()
    {
        await using var server = await StartAsync("--etcd-listen", "127.0.0.1:0");
        var etcdctl = Etcdctl.Find((await server.WaitForLineAsync("etcd: ")).Split(' ')[1].Trim(), _scratch);
        File.Copy(_scratch["s/kubeconfig"], _scratch["lost"]);
        File.Copy(_scratch["s/pki/admin.crt"], _scratch["lost.crt"]);
        File.Copy(_scratch["s/pki/admin.key"], _scratch["lost.key"]);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, _scratch["lost"], _scratch);
        await using var watch = kubectl.Start("get", "--raw", "/api/v1/namespaces?watch=1");
        await using var lost = etcdctl.Start([.. As("lost"), "watch", "k", "--rev=1"]);
        await etcdctl.OkAsync([.. As("lost"), "put", "k", "before"]);
        await lost.WaitForLineAsync("before");
        await watch.WaitForLineAsync("kube-system");
        var link = new Uri((await RunAsync("dashboard")).Trim());
        using var browser = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = link };
        using var login = await browser.PostAsync("/login", new StringContent(link.Fragment[1..]), Token);
        browser.DefaultRequestHeaders.Authorization = new("Bearer", await login.Content.ReadAsStringAsync(Token));
        await using var page = await browser.GetStreamAsync("/live", Token);

        Assert.Contains("That includes yours", await RunAsync("keys", "revoke", "--file", "lost"));
        await etcdctl.OkAsync([.. As("s/pki/admin"), "put", "k", "after"]);
        await watch.WaitForExitAsync();
        await page.CopyToAsync(Stream.Null, Token).OrTimeoutAsync();
        Assert.Equal(401, (int)(await browser.GetAsync("/live", Token)).StatusCode);
        Assert.Contains("was revoked", (await kubectl.RunAsync("get", "--raw", "/api")).Error);
        Assert.NotEqual(0, (await etcdctl.RunAsync([.. As("lost"), "--command-timeout=1s", "get", "k"])).ExitCode);
        Assert.DoesNotContain("after", lost.Output);

        // A valid token does not let a revoked server certificate use the registry's route for servers.
        await RunAsync("user", "add", "ann", "--role", "view", "-A", "-o", "ann");
        using var copy = X509Certificate2.CreateFromPemFile(_scratch["s/pki/server.crt"], _scratch["s/pki/server.key"]);
        await RunAsync("keys", "revoke", "--serial", copy.SerialNumber);
        var ann = KubeConfig.Load(_scratch["ann"]).Resolve() with { ClientCertificate = () => copy };
        using var peer = new HttpClient(new SocketsHttpHandler { UseProxy = false, SslOptions = ClientTls.Of(ann) });
        var blob = new Uri(ann.Servers[0], $"/v2/_peer/{Guid.Empty}/sha256:{new string('0', 64)}");
        Assert.Equal(401, (int)(await peer.GetAsync(blob, Token)).StatusCode);
        peer.DefaultRequestHeaders.Authorization = new("Bearer", ann.BearerToken!());
        Assert.Equal(403, (int)(await peer.GetAsync(blob, Token)).StatusCode);

        // The files in the data directory follow a rotation as well.
        await RunAsync("keys", "rotate", "ca", "encryption");
        await RunAsync("keys", "retire", "--grace", "0s");
        Assert.Matches("(?s)controlplane-ca-.*revoked serial.*current +encrypted", await RunAsync("keys", "status"));
        Assert.Contains("after", await etcdctl.OkAsync([.. As("s/pki/admin"), "get", "k"]));

        static string[] As(string name) => ["--cacert=s/pki/ca.crt", $"--cert={name}.crt", $"--key={name}.key"];
    }

    [SlowFact]
    public async Task Kubectl_and_the_dashboard_log_in_with_oidc()
    {
        await using var backend = await FakeBackend.StartAsync();
        var provider = new FakeIdentityProvider(backend);
        File.WriteAllText(_scratch["ca"], FakeIdentityProvider.CaPem);
        File.WriteAllText(_scratch["secret"], FakeIdentityProvider.ClientSecret);
        await using var server = await StartAsync(
            "--oidc-issuer-url", provider.Issuer, "--oidc-client-id", FakeIdentityProvider.ClientId,
            "--oidc-ca-file", "ca", "--oidc-client-secret-file", "secret", "--oidc-username-claim", "email",
            "--oidc-groups-claim", "groups", "--oidc-groups-prefix", "sso:", "--oidc-required-claim", "tenant=shop");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, _scratch["s/kubeconfig"], _scratch);
        await kubectl.OkAsync("create", "clusterrolebinding", "dev", "--clusterrole=view", "--group=sso:dev");
        await kubectl.OkAsync("create", "deployment", "seen-by-ann", "--image=i");
        await kubectl.OkAsync("config", "set-credentials", "ann", $"--token={provider.Token()}");
        Assert.Matches("(?s)ann@example.com.*sso:dev", await kubectl.OkAsync("--user=ann", "auth", "whoami"));
        Assert.Contains("Forbidden", (await kubectl.RunAsync("--user=ann", "get", "secrets")).Error);

        await using var browser = await Browser.OpenAsync(server, _scratch);
        await browser.DoAsync("see seen-by-ann", "click Log out", "see Log in with single sign-on",
            "open /oidc?code=other&state=other", "see not started in this tab", "click-link Back",
            "click-link Log in with single sign-on", "see seen-by-ann");
    }

    private async Task<BinaryProcess> StartAsync(params string[] flags)
    {
        var server = BinaryProcess.Start(_scratch.DirectoryPath, ["server", "--name", "s", "--data", "s",
            "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0", .. flags]);
        await server.WaitForLineAsync("Dashboard: ");
        return server;
    }

    private async Task<string> RunAsync(params string[] command)
    {
        var finished = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, _scratch.DirectoryPath, null, [.. command, "--kubeconfig", "s/kubeconfig"]);
        Assert.True(finished.ExitCode == 0, finished.ToString());
        return finished.Output;
    }
}
