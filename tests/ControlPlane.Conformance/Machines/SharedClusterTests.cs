using System.Net;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Conformance.Visitors;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>Runs the tutorial on hosts with two links, with mocks for Docker Hub, Slack and a CA.</summary>
public sealed class SharedClusterTests : IAsyncDisposable
{
    private const string Admin = "export KUBECONFIG=/var/lib/controlplane/server/kubeconfig\n";
    private const string Name = "shop.example.com";

    private readonly ITestOutputHelper _output;
    private readonly BlankHosts _hosts = new();
    private readonly LoopbackRelays _relays;

    // Each is removed when it is run.
    private readonly Queue<string> _blocks = new(
        Regex.Matches(Repository.Read("docs/tutorial.md"), "(?s)```sh\n(.*?)\n```").Select(one => one.Groups[1].Value));

    public SharedClusterTests(ITestOutputHelper output)
    {
        _output = output;
        _relays = new(_hosts);
    }

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed) _output.WriteLine(await _hosts.LogsAsync());
        await _relays.DisposeAsync();
        await _hosts.DisposeAsync();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "tutorial")]
    public async Task Three_empty_hosts_get_an_app_with_a_database_and_a_second_team()
    {
        await _hosts.StartAsync(4);
        for (var host = 1; host <= 4; host++) await _hosts.AddPublicLinkAsync(host, keepsPrivateLink: host < 4);
        using var hub = new FakeRegistry();
        hub.Add("library/busybox", BusyBoxImage.Build());

        // These pods reach no apt mirror, so the image has Patroni. `.ci/long` also adds it to one that has not.
        hub.Add("library/postgres:17", PatroniImage.Build());
        var (registry, mirror) = await hub.ServeAsync();
        await using var serving = registry;
        await SetUpAsync(mirror);

        var backups = Directory.CreateDirectory(_hosts.Scratch["backups"]).FullName;
        await RunAsync(_blocks.Dequeue().Replace("/mnt/backups", backups));
        Assert.NotEmpty(Directory.GetFiles(backups, "*.age"));
        await using var inbox = await WebhookInbox.StartAsync(IPAddress.Loopback);
        await _relays.ShareAsync(new Uri(inbox.Url).Port, 1, 2, 3);
        await RunAsync($"echo {inbox.Url} > webhook-url.txt\n{_blocks.Dequeue()}");
        Assert.Contains("[production]", inbox.Text);

        await DeployAsync(mirror);
        await Eventually.UntilAsync(
            () => Directory.GetFiles(backups, "*.age", SearchOption.AllDirectories).Any(
                file => file.Contains("postgres")),
            () => "the database has no backup");

        await RunAsync(_blocks.Dequeue());
        Assert.Contains("job.batch/report condition met", await RunAsync(_blocks.Dequeue()));

        // This host's compiler server cannot see the files of another.
        await RunAsync($"export UseSharedCompilation=false\n{_blocks.Dequeue()}");
        await Eventually.BecomesAsync(
            () => RunAsync("kubectl get crd -o name"), kinds => kinds.Contains("websites.example.dev"));
        Assert.Contains("https://10.0.0.1:8443/#", await RunAsync(_blocks.Dequeue()));
        Assert.Contains("<html", await RunAsync("curl -sfk https://10.0.0.1:8443/"));
        await AssertClosedAsync(outsider: 4);
        Assert.Empty(_blocks);
    }

    private async Task AssertClosedAsync(int outsider)
    {
        const string inside = "10.0.0.1", outside = "198.51.100.1";
        Assert.Equal("80 443 ", await _hosts.ReachablePortsAsync(1, outside, outsider));
        var pods = await RunAsync("kubectl get pods -o wide");
        Assert.True(await _hosts.EntersTunnelAsync(2, inside, inside, PodOn(1), PodOn(2)));
        Assert.False(await _hosts.EntersTunnelAsync(outsider, outside, inside, PodOn(1), PodOn(2)));

        string PodOn(int host) => Regex.Match(pods, $@"shop-web.* ([\d.]+) +host-{host}").Groups[1].Value;
    }

    private async Task SetUpAsync(string mirror)
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, kubeconfig: "", _hosts.Scratch);
        await _hosts.OkAsync(1, $"ln -s '{kubectl.BinaryPath}' /run/bin/kubectl");
        await _relays.ShareAsync(IPEndPoint.Parse(mirror).Port, 1, 2, 3);
        for (var number = 1; number <= 3; number++)
        {
            await _hosts.OkAsync(number, $"echo {RegistriesOf(mirror)} > /etc/default/controlplane-agent");
        }

        await _hosts.OkAsync(1, _blocks.Dequeue());
        var createToken = _blocks.Dequeue();
        var join = _blocks.Dequeue();
        for (var number = 2; number <= 3; number++)
        {
            await RunAsync(createToken);
            File.Copy(_hosts.PathOn(1, "/run/home/token"), _hosts.PathOn(number, "/run/home/token"));
            await _hosts.OkAsync(number, join);
        }
    }

    private async Task DeployAsync(string mirror)
    {
        var proxy = new IPEndPoint(IPAddress.Loopback, await _relays.ExposeAsync(2, 80));
        await using var ca = await Pebble.StartAsync(_hosts.Scratch, proxy);
        await _relays.ShareAsync(ca.DirectoryUrl.Port, 1, 2, 3);
        var trust = $"{ca.DirectoryUrl} \"controlplane.dev/acme-ca=$(cat '{_hosts.Scratch["pebble.crt"]}')\"";
        await RunAsync(Regex.Replace(_blocks.Dequeue(), @"https://\S+", _ => trust));

        var commands = _blocks.Dequeue();
        var printed = await RunAsync($"""
            export {RegistriesOf(mirror)}
            mkdir shop; echo 'web: echo $DATABASE_URL > index.html; exec busybox httpd -f -p $PORT' > shop/Procfile
            {commands.Replace("databases:", "from: busybox\ndatabases:")}
            """);
        Assert.Contains("PostgreSQL 17", printed);
        Assert.Contains("must resolve to 198.51.100.", printed);
        var pods = await RunAsync("kubectl get pods -o wide");
        Assert.Equal(3, Regex.Matches(pods, @"shop-web.*(host-\d)").DistinctBy(pod => pod.Groups[1].Value).Count());
        Assert.Equal(3, Regex.Count(pods, @"shop-postgres\S+ +1/1 +Running"));

        var secure = new IPEndPoint(IPAddress.Loopback, await _relays.ExposeAsync(3, 443));
        await Eventually.BecomesAsync(() => ca.SerialAsync(secure, Name), serial => serial is not null);
        Assert.StartsWith("postgres", await RunAsync($"curl -sk --connect-to ::10.0.0.3: https://{Name}/"));
    }

    private static string RegistriesOf(string mirror) => $"CONTROLPLANE_REGISTRIES=docker.io=http://{mirror}";

    private async Task<string> RunAsync(string script)
    {
        var printed = await _hosts.OkAsync(1, Admin + script);
        _output.WriteLine($"$ {script}\n{printed}");
        return printed;
    }
}
