using System.Collections.Concurrent;
using System.Text;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Harness;
using ControlPlane.Health.Surveys;
using ControlPlane.IngressProxy.Rules;
using static ControlPlane.Tests.IngressProxy.RuleStage;

namespace ControlPlane.Tests.IngressProxy;

/// <summary>What <see cref="NginxRulesTests"/> cannot compare, because the proxy is stricter than nginx.</summary>
public sealed class AccessRuleTests
{
    private const string Closed = "whitelist-source-range=10.0.0.0/8";

    [Theory]
    [InlineData("auth-tls-verify-client=on", "403")]
    [InlineData("configuration-snippet=x", "403")]
    [InlineData("traefik.ingress.kubernetes.io/router.middlewares=a", "403")]
    [InlineData("traefik.ingress.kubernetes.io/router.entrypoints=vpn", "403")]
    [InlineData("haproxy.org/allow-list=127.0.0.1", "403")]
    [InlineData("konghq.com/plugins=key", "403")]
    [InlineData("alb.ingress.kubernetes.io/scheme=internal", "403")]
    [InlineData("auth-type=digest auth-secret=users", "403")]
    [InlineData("auth-type=basic", "403")]
    [InlineData("auth-secret=users", "403")]
    [InlineData("auth-type=basic auth-secret=two/users", "403")]
    [InlineData("auth-type=basic auth-secret=missing", "503")]
    [InlineData("whitelist-source-range=", "403")]
    [InlineData("whitelist-source-range=127.0.0.1,office", "403")]
    [InlineData("auth-url=http://s2.two.svc/", "403")]
    [InlineData("auth-url=http://s2$request_uri", "403")]
    [InlineData("auth-url=http://s2 auth-response-headers=Content_Length", "403")]
    [InlineData("auth-url=http://missing", "500")]
    [InlineData("auth-url=https://$host/oauth2/auth", "500")]
    [InlineData("controlplane.dev/maintenance-page=later", "503")]
    [InlineData("konghq.com/plugins=key controlplane.dev/ignore-annotations=konghq.com/plugins", "200 /")]
    [InlineData("auth-snippet=x controlplane.dev/ignore-annotations=konghq.com/plugins", "403")]
    [InlineData("proxy-body-size=1m enable-modsecurity=false example.com/author=me", "200 /")]
    [InlineData("traefik.ingress.kubernetes.io/router.entrypoints=websecure", "200 /")]
    public async Task Restrictions_fail_closed(string rules, string expected)
    {
        await using var stage = await StartAsync();
        stage.Route([IngressOf("a.test", "/", rules)]);
        Assert.Equal(expected, await stage.AskAsync("a.test", "/", "Cookie: 200\r\n"));
    }

    [Fact]
    public async Task An_auth_url_with_an_address_is_never_called()
    {
        await using var stage = await StartAsync();
        stage.Route([IngressOf("a.test", "/", $"auth-url=http://127.0.0.1:{stage.AuthPort}/")]);
        Assert.Equal("403", await stage.AskAsync("a.test", "/", "Cookie: 200\r\n"));
    }

    [Theory]
    [InlineData("/admin", "Prefix", "/ADMIN/x /admin;a/x /;/admin /admin.json /admin%20 /public/;/../admin", "/admins")]
    [InlineData("/admin", "Exact", "/admin/ /Admin", "/admin/x")]
    [InlineData("/admin", "ImplementationSpecific", "/admins", "/adm")]
    [InlineData("/admin/*", "ImplementationSpecific", "/admin /admin/x", "/x")]
    [InlineData("/admin(/|$)(.*)", "ImplementationSpecific", "/admin /Admin/x", "/admins")]
    [InlineData("/v[12]/admin", "ImplementationSpecific", "/v1/admin", "/x")]
    [InlineData("/", "Prefix", "/x /PUBLIC /public/;/../x", "/public/x")]
    public async Task No_spelling_reaches_a_protected_path(string path, string type, string denied, string open)
    {
        await using var stage = await StartAsync();
        stage.Route(
            [IngressOf("a.test", "/"), IngressOf("a.test", "/public"), IngressOf("a.test", path, Closed, type)]);
        foreach (var target in denied.Split(' '))
        {
            Assert.Equal((target, "403"), (target, await stage.AskAsync("a.test", target)));
        }

        Assert.Equal($"200 {open}", await stage.AskAsync("a.test", open));
    }

    [Fact]
    public async Task An_open_pattern_does_not_expose_a_protected_path_below_it()
    {
        await using var stage = await StartAsync();
        stage.Route([IngressOf("a.test", "/v1(/|$)(.*)", "rewrite-target=/$2"), IngressOf("a.test", "/v1/a", Closed)]);
        Assert.Equal("403", await stage.AskAsync("a.test", "/v1/a"));
        Assert.Equal("200 /b", await stage.AskAsync("a.test", "/v1/b"));
    }

    [Fact]
    public async Task An_Ingress_beyond_its_budget_still_protects_its_paths()
    {
        await using var stage = await StartAsync();
        var large = IngressOf("a.test", "/admin", Closed);
        large = large with { Spec = large.Spec with { Tls = [.. Enumerable.Repeat(new IngressTls(), 5000)] } };
        Assert.True(stage.Route([IngressOf("a.test", "/"), large]).IsOverBudget(large));
        Assert.Equal("403", await stage.AskAsync("a.test", "/admin"));
    }

    [Theory]
    [InlineData("/pub(.*)", "rewrite-target=/static/$1", "/pub../admin", "400")]
    [InlineData("/pub(.*)", "rewrite-target=/static/$1", "/pub%252e%0d", "200 /static/%252e%0D")]
    [InlineData("/", "rewrite-target=/", "/a", "200 /a")]
    [InlineData("/", "app-root=/app", "/", "302 http://a.test/app")]
    [InlineData("/", "ssl-redirect=true", "/a", "308 https://a.test/a")]
    public async Task A_path_is_rewritten_or_redirected(string path, string rules, string target, string expected)
    {
        await using var stage = await StartAsync();
        stage.Route([IngressOf("a.test", path, rules)]);
        Assert.Equal(expected, await stage.AskAsync("a.test", target));
    }

    [Theory]
    [InlineData("b.test", true)]
    [InlineData("www.a.test", false)]
    [InlineData("*.a.test", false)]
    public async Task A_www_name_redirects_and_gets_a_certificate_unless_it_is_taken(string taken, bool isAlias)
    {
        await using var stage = await StartAsync();
        var own = IngressOf("a.test", "/", "from-to-www-redirect=true");
        own = own with { Spec = own.Spec with { Tls = null } };
        var claims = stage.Route([own, IngressProxyTests.IngressOf("two", taken, "/", 1)]);
        Assert.Equal(isAlias ? "308 http://a.test/x" : "503", await stage.AskAsync("www.a.test", "/x"));
        Assert.Equal(isAlias, AcmeHost.Select(claims, []).Exists(host => host.Name == "www.a.test"));
    }

    [Fact(Timeout = TestTimeout.WholeTestMs)]
    public async Task Wrong_passwords_delay_no_known_password_and_another_login_by_one_hash()
    {
        var token = TestContext.Current.CancellationToken;
        using var gate = new ManualResetEventSlim(initialState: true);
        var hashed = new ConcurrentQueue<string>();
        using var authenticator = new BasicAuthenticator((hash, password) =>
        {
            gate.Wait(token);
            hashed.Enqueue(Encoding.UTF8.GetString(password));
            return PasswordHashes.Verify(hash, password);
        });
        var busy = SecretOf("one", "u:{PLAIN}known");
        Assert.Null(await CheckAsync(busy, "known"));
        gate.Reset();
        var wrong = Enumerable.Range(0, BasicAuthenticator.WaitingMax).Select(_ => CheckAsync(busy, "wrong")).ToList();
        wrong.Add(CheckAsync(SecretOf("one", "u:{PLAIN}known"), "wrong"));
        Assert.Equal(429, await CheckAsync(busy, "wrong"));
        Assert.Null(await CheckAsync(busy, "known"));

        var other = CheckAsync(SecretOf("two", $"u:{Bcrypt.Hash("grüß")}"), "grüß");
        gate.Set();
        Assert.Null(await other);
        Assert.All(await Task.WhenAll(wrong), status => Assert.Equal(401, status));
        Assert.Equal(["known", "wrong", "grüß"], hashed.Take(3));

        async Task<int?> CheckAsync(Secret secret, string password) =>
            (await authenticator.CheckAsync(new("users", false, ""), secret, Basic($"u:{password}"), token))?.Status;
    }

    [Theory]
    [InlineData("server-snippet=x", "responds with 403")]
    [InlineData(Closed, "has no address")]
    public void Doctor_names_the_Ingress(string rules, string expected)
    {
        var check = new IngressCheck([IngressOf("a.test", "/", rules)], []);
        Assert.Contains(expected, check.Find(DateTimeOffset.UtcNow).First().Problem);
    }
}
