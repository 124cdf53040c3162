using ControlPlane.Api.Kinds.Ingresses;
using static ControlPlane.Tests.IngressProxy.RuleStage;

namespace ControlPlane.Tests.IngressProxy;

public sealed class NginxManifestTests
{
    [Theory]
    [InlineData("configuration-snippet=add_header·Rule-A·b;", "200 Rule-A: b /")]
    [InlineData("server-snippet=add_header·Rule-A·a; configuration-snippet=add_header·Rule-A·b;", "200 Rule-A: b /")]
    [InlineData("proxy-body-size=1", "413")]
    [InlineData("proxy-body-size=0", "200 /")]
    [InlineData("enable-cors=true cors-allow-origin=shop.test", "200 /")]
    [InlineData("canary=true", "404")]
    [InlineData("auth-url=https://login.test/check", "401 Bearer")]
    [InlineData("auth-url=https://open.test/check", "500")]
    [InlineData("auth-url=https://elsewhere.test/check", "403")]
    public async Task An_annotation_of_nginx_applies(string annotations, string expected)
    {
        await using var stage = await StartAsync();
        List<IngressView> ingresses =
        [
            IngressOf("a.test", "/", annotations), IngressOf("login.test", "/", service: 2),
            IngressOf("open.test", "/"), IngressOf("", "/check"),
        ];
        stage.Route(ingresses);
        Assert.Equal(expected, await AskAsync(stage.Address, "a.test", "/", "Content-Length: 2\r\n", "PUT", "ab"));
    }

    [Theory]
    [InlineData("deny all;")]
    [InlineData("add_header A b; return 403;")]
    [InlineData("add_header A b#c; deny all;")]
    [InlineData("add_header A b; # c\ndeny all;")]
    [InlineData("add_header A b")]
    [InlineData("add_header A $remote_addr;")]
    [InlineData("add_header A 'b\r\nC: d';")]
    [InlineData("add_header A 'b\\'; deny all; #';")]
    [InlineData("add_header Content-Length 0;")]
    [InlineData("proxy_set_header Host other;")]
    [InlineData("more_set_headers -s 404 'A: b';")]
    [InlineData("more_clear_headers 'X-*';")]
    [InlineData("if ($a) { add_header A b; }")]
    public void Any_other_snippet_is_not_accepted(string snippet) => Assert.Null(HeaderSnippet.Parse(snippet, out _));

    [Fact]
    public async Task An_older_canary_does_not_take_the_visitors()
    {
        await using var stage = await StartAsync();
        var own = new IngressClassView { Metadata = new() { Name = "own" }, Spec = new(BuiltInIngress.Controller) };
        IngressView[] both = [IngressOf("a.test", "/", "canary=true", service: 2), IngressOf("a.test", "/")];
        var classed = both.Select(one => one with { Spec = one.Spec with { IngressClassName = "own" } });
        stage.Route(BuiltInIngress.Select(classed, [own]));
        Assert.Equal("200 /", await stage.AskAsync("a.test", "/"));
    }

    [Fact]
    public async Task Each_access_rule_of_a_canary_draws_a_warning()
    {
        await using var stage = await StartAsync();
        var canary = IngressOf("a.test", "/admin", "canary=true canary-weight=5 allowlist-source-range=192.0.2.1");
        var warnings = stage.Route([canary]).PolicyOf(canary).Ineffective;
        var warning = Assert.Single(warnings);
        Assert.Contains("allowlist-source-range: a canary's access rules protect nothing", $"{warning}");
    }

    [Theory]
    [InlineData("nginx", "a.test", "", "/a", "308 https://a.test/a")]
    [InlineData("nginx", "*.test", "app-root=/app", "/a", "308 https://a.test/a")]
    [InlineData("nginx", "a.test", "", "/.well-known/acme-challenge/a", "200 /.well-known/acme-challenge/a")]
    [InlineData("nginx", "a.test", "ssl-redirect=false", "/a", "200 /a")]
    [InlineData("nginx", "b.test", "", "/a", "200 /a")]
    [InlineData("nginx", null, "", "/a", "200 /a")]
    [InlineData("controlplane", "a.test", "", "/a", "200 /a")]
    public async Task The_class_nginx_redirects_its_TLS_hosts_by_default(
        string className, string? tlsHost, string annotations, string target, string expected)
    {
        await using var stage = await StartAsync();
        var ingress = IngressOf("a.test", "/", annotations);
        var tls = new IngressTls(tlsHost is null ? null : [tlsHost], "tls");
        ingress = ingress with { Spec = ingress.Spec with { IngressClassName = className, Tls = [tls] } };
        stage.Route([ingress]);
        Assert.Equal(expected, await stage.AskAsync("a.test", target));
    }

    [Fact]
    public void A_byte_order_mark_is_not_part_of_the_first_user() =>
        Assert.Equal(["ann"], PasswordFile.Read(SecretOf("one", "\uFEFFann:{PLAIN}a\r\n"), isMap: false).Keys);
}
