using System.Net;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Visitors;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

/// <summary>A developer with the role <c>edit</c> investigates and operates an app in a real Chromium.</summary>
public sealed class AppDashboardTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Server = """
        [ -z "$BROKEN" ] || exit 3
        sleep 1
        echo "started with a key of ${#API_KEY} characters"
        trap exit TERM
        sh -c 'export SERVER=$$; exec busybox httpd -f -p $PORT' &
        wait
        echo 'TypeError: cannot read <img class="injected" src=x>' >&2
        echo '    at checkout (/app/cart.js:42:7)' >&2
        exit 1
        """;

    private const int FailureCount = 20;

    private readonly DevShop _shop = new(output);

    public ValueTask DisposeAsync() => _shop.DisposeAsync();

    [SlowFact]
    public async Task A_notification_leads_to_a_crash_from_before_the_last_release()
    {
        await using var inbox = await WebhookInbox.StartAsync(IPAddress.Loopback);
        await _shop.StartAsync();
        var administrator = _shop.KubeConfig;
        var dashboard = (await LoginLinkAsync()).Split('#')[0];
        await _shop.RunAsync($"notify set {inbox.Url} --dashboard-url {dashboard}");
        await _shop.RunAsync("user add dana --role edit -n default");
        _shop.KubeConfig = _shop.Scratch["dana.kubeconfig"];
        _shop.Write("Procfile", "web: sh serve");
        _shop.Write("serve", Server);
        _shop.Write("index.html", "open");
        _shop.Write("cgi-bin/checkout", "#!/bin/sh\nkill -9 $SERVER; printf 'Content-Type: text/plain\\r\\n\\r\\n'");
        await _shop.DeployAsync();
        Assert.Contains("healthy", await _shop.RunAsync("app status -a shop"));

        await CrashAsync();
        await using var browser = ToolBrowser.Start(_shop.Scratch);
        await browser.DoAsync($"open {await LoginLinkAsync()}", "match #apps | degraded.*has a high error rate",
            "audit apps", "click #tabs a", "see Needs attention");
        var posted = new Regex(@"deployment/shop-web .* app logs .* or (http\S+)");
        await Eventually.UntilAsync(() => posted.IsMatch(inbox.Text) && inbox.Text.Contains("has a high error rate"),
            () => inbox.Text);
        Assert.Matches(@"(?s)degraded.*web +1 +1 +1 .*has crashed", await _shop.RunAsync("app status -a shop"));

        // Neither the pod that crashed nor the proxy that counted the errors is left.
        await _shop.RunAsync("app config set -a shop BROKEN=1", exitCode: 1);
        await _shop.RunAsync("app config set -a shop CURRENCY=EUR");
        await ReplaceProxyAsync(administrator);

        await InvestigateAsync(browser, WebUtility.HtmlDecode(posted.Match(inbox.Text).Groups[1].Value));
        await OperateAsync(browser);
    }

    private async Task<string> LoginLinkAsync() => Regex.Match(await _shop.RunAsync("dashboard"), @"http\S+").Value;

    private async Task CrashAsync()
    {
        await _shop.VisitAsync("/cgi-bin/checkout");
        var failed = 0;
        await Eventually.BecomesAsync(async () =>
        {
            var visits = Enumerable.Range(0, FailureCount).Select(_ => _shop.VisitAsync("/cart?token=hunter2"));
            return failed += (await Task.WhenAll(visits)).Count(status => status >= 500);
        }, count => count >= FailureCount);
    }

    private async Task ReplaceProxyAsync(string administrator)
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, administrator, _shop.Scratch);
        var old = (await kubectl.OkAsync("get", "pods", "-n", "kube-system", "-o", "name")).Trim();
        await kubectl.OkAsync("rollout", "restart", "-n", "kube-system", "daemonset/controlplane-ingress");
        await Eventually.BecomesAsync(() => kubectl.OkAsync("get", "pods", "-n", "kube-system", "-o", "name"),
            pods => !pods.Contains(old));
    }

    private static Task InvestigateAsync(Browser browser, string link) => browser.DoAsync(
        $"open {link}", "see shop v2", @"match #lines | cannot read <img class=.*at checkout \(/app/cart.js",
        @"match [data-chart=Errors] b | ^[1-9]\d+$", "find [data-chart=Errors] [data-plot*=release] canvas",
        "match #failures | Set BROKEN.*failed.*dana.*exited with code 3", "audit app",

        // The same on a phone, by a search of the whole week.
        "resize 390", "open /apps/default/shop?period=week", @"match [data-chart=Errors] b | ^[1-9]\d+$",
        "match #lines | /cart status=50. .* error=", "gone #lines :text('hunter2')",
        "match #lines | Set BROKEN by dana failed", "fill #log-search | typeerror", "match #log-count | ^1 line",
        "click #lines a.stamp", "see Now", "match #lines | at checkout", "click #log-now");

    private async Task OperateAsync(Browser browser)
    {
        await browser.DoAsync("click [data-do=app-set]", "fill #variable-name | API KEY",
            "fill #variable-value | s3cret", "click #go", "see is not a variable name",
            "fill #variable-name | API_KEY", "click #go", "see Done: Set a variable", "see shop v3",
            "match #releases | Set API_KEY.*dana", "see a key of 6 characters", "gone :text('s3cret')",
            "click [data-do=app-run]", "click #go", "see sales are up by 7",
            "click [data-do=app-backup]", "click #go", "see Done: Back up", "match #databases | 10Gi.* ago.*[1-9].*M",
            "click [data-do=app-restart]", "click #go", "see Done: Restart");
        Assert.Equal(2, (await _shop.RunAsync("get volumebackups")).AsSpan().Count("Succeeded"));

        await _shop.RunAsync("app request-log on -a shop");
        await Eventually.BecomesAsync(async () =>
        {
            await _shop.VisitAsync("/index.html?token=hunter2");
            return await _shop.RunAsync("app logs -a shop --grep index.html");
        }, log => log.Contains("/index.html status=200"));
        await browser.DoAsync("open /apps/default/shop", "match [data-chart=Memory] b | [1-9]",
            "find [data-chart='Memory of web'] canvas");
    }
}
