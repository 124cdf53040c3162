using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Routing;
using Microsoft.AspNetCore.Http;
using static ControlPlane.Tests.IngressProxy.RuleStage;

namespace ControlPlane.Tests.IngressProxy;

public sealed class CanaryTests
{
    private const string Main = "200 /", Canary = "200 canary";

    [Theory]
    [InlineData("canary-weight=100", "", Canary)]
    [InlineData("canary-weight=0", "", Main)]
    [InlineData("canary-weight=100", $"{RouteProbe.Header}: x\r\n", Main)]
    [InlineData("canary-by-header=X-Try", "x-try: always\r\n", Canary)]
    [InlineData("canary-by-header=X-Try canary-weight=100", "X-Try: never\r\n", Main)]
    [InlineData("canary-by-header=X-Try canary-weight=100", "X-Try: other\r\n", Canary)]
    [InlineData("canary-by-header=X-Try canary-by-header-value=v2", "X-Try: v2\r\n", Canary)]
    [InlineData("canary-by-header=X-Try canary-by-header-value=v2", "X-Try: always\r\n", Main)]
    [InlineData("canary-by-cookie=try", "Cookie: a=b; try=always\r\n", Canary)]
    [InlineData("canary-by-cookie=try canary-weight=100", "Cookie: try=never\r\n", Main)]
    [InlineData("canary-by-cookie=try canary-by-header=X-Try", "Cookie: try=always\r\nX-Try: never\r\n", Main)]
    public async Task The_header_decides_before_the_cookie_and_the_weight(string rule, string headers, string expected)
    {
        await using var stage = await StartWithCanaryAsync();
        stage.Route([IngressOf("a.test", "/"), CanaryOf("/", rule)]);
        Assert.Equal(expected, await stage.AskAsync("a.test", "/", headers));
    }

    [Fact]
    public async Task The_access_rules_of_the_main_Ingress_protect_the_canary()
    {
        await using var stage = await StartWithCanaryAsync();
        stage.Route([IngressOf("a.test", "/", "auth-type=basic auth-secret=users"), CanaryOf("/")]);
        Assert.StartsWith("401", await stage.AskAsync("a.test", "/"));
        Assert.Equal(Canary, await stage.AskAsync("a.test", "/", $"Authorization: {Basic("plain:secret")}\r\n"));
    }

    [Fact]
    public void A_canary_needs_ready_pods_and_the_namespace_and_path_of_its_main_Ingress()
    {
        Assert.Equal("s2", Choose(RouteWith(CanaryOf("/"))));
        Assert.Equal("s1", Choose(RouteWith(CanaryOf("/"), hasPods: false)));
        Assert.Equal("s1", Choose(RouteWith(CanaryOf("/cart"))));
        var foreign = CanaryOf("/");
        Assert.Equal("s1", Choose(RouteWith(foreign with { Metadata = foreign.Metadata with { Namespace = "two" } })));
    }

    [Theory]
    [InlineData(1, 100)]
    [InlineData(50, 100)]
    [InlineData(99, 100)]
    [InlineData(5, 1000)]
    public void A_weight_is_met_within_six_standard_deviations(int weight, int total)
    {
        const int Count = 100_000;
        var route = RouteWith(CanaryOf("/", $"canary-weight={weight} canary-weight-total={total}"));
        var request = new DefaultHttpContext().Request;
        var chosen = Enumerable.Range(0, Count).Count(_ => route.Choose(request).Backend!.Name == "s2");
        var share = (double)weight / total;
        Assert.InRange(Math.Abs(chosen - (Count * share)), 0, 6 * Math.Sqrt(Count * share * (1 - share)));
    }

    [Theory]
    [InlineData("canary-weight=101", "canary-weight: \"101\" is not a whole number from 0 to 100")]
    [InlineData("canary-weight=5%", "canary-weight: \"5%\" is not a whole number from 0 to 100")]
    [InlineData("canary-by-header=X-Try canary-by-header-pattern=v.*", "use canary-by-header-value")]
    public void An_invalid_rule_draws_a_warning_and_selects_nothing(string rule, string warning)
    {
        var policy = IngressPolicy.Of(CanaryOf("/", rule));
        Assert.EndsWith(warning, $"{Assert.Single(policy.Ineffective)}");
        Assert.Equal(new CanaryRule(0, 100), policy.Canary);
    }

    private static IngressView CanaryOf(string path, string rule = "canary-weight=100") =>
        IngressOf("a.test", path, $"canary=true {rule}", service: 2);

    private static string Choose(ProxyRoute route) => route.Choose(new DefaultHttpContext().Request).Backend!.Name;

    private static ProxyRoute RouteWith(IngressView canary, bool hasPods = true)
    {
        var @namespace = canary.Metadata.Namespace!;
        var routes = new IngressRoutes(IngressClaims.Of([IngressOf("a.test", "/"), canary], [], []),
            [IngressProxyTests.ServiceOf(@namespace, 2)],
            hasPods ? [IngressProxyTests.SliceOf(@namespace, 2, 80)] : []);
        return routes.Match("a.test", "/cart").Route!;
    }

    private static async Task<RuleStage> StartWithCanaryAsync()
    {
        var stage = await StartAsync();
        stage.AuthPort = await stage.ServeAsync(context => context.Response.WriteAsync("canary"));
        return stage;
    }
}
