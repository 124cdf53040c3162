using System.Net;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

public sealed class AcmeTests(ITestOutputHelper output)
{
    private const string Ingresses = "/apis/networking.k8s.io/v1/namespaces/default/ingresses";
    private const string Events = "/api/v1/namespaces/default/events";

    [SlowFact]
    public async Task Two_proxies_get_and_renew_certificates_across_an_election_and_a_failed_validation()
    {
        await using var pool = new MachinePool { ServerCount = 3, NodeGracePeriod = "60s" };
        await pool.StartAsync("usual", "usual");
        IPEndPoint Proxy(int number, int port) => new(IPAddress.Parse(pool.AddressOf(number)), port);
        await using var ca = await Pebble.StartAsync(pool.Scratch, Proxy(1, 80), lifetimeSeconds: 45);
        using var cluster = new JsonCluster(pool.KubeConfig);
        try
        {
            foreach (var node in (string[])["/api/v1/nodes/machine-1", "/api/v1/nodes/machine-2"])
            {
                await cluster.PatchAsync(node, "metadata: {labels: {controlplane.dev/ingress: 'true'}}");
            }

            await ca.SetDnsAsync("set-servfail", "late.test");
            await cluster.CreateAsync(
                Ingresses, "{metadata: {name: web}, spec: {rules: [{host: late.test}, {host: shop.test}]}}");
            await cluster.UntilAsync($"{Ingresses}/web", one => one.Count("status", "loadBalancer", "ingress") == 2);
            await ca.ConfigureAsync(cluster);
            var first = await NewSerialAsync("shop.test", null);
            await cluster.UntilAsync(Events, all => $"{all}".Contains("for late.test: validation failed"));
            Assert.Equal("308 https://shop.test/a?b", await GetAsync(Proxy(2, 80), "shop.test"));
            Assert.Equal("404 ", await GetAsync(Proxy(2, 80), "late.test"));

            // The next leader renews on schedule, and the CA now validates at the other proxy.
            await ca.SetDnsAsync("add-a", "shop.test", pool.AddressOf(2));
            pool.Servers[await pool.LeaderAsync()].KillHard();
            await NewSerialAsync("shop.test", first);

            await ca.SetDnsAsync("clear-servfail", "late.test");
            await cluster.PatchAsync(
                $"{Ingresses}/web", "metadata: {annotations: {controlplane.dev/renew-certificate: now}}");
            await NewSerialAsync("late.test", null);
            Assert.DoesNotContain("There are now 2 accounts", ca.Process.Output);
            Assert.Contains("There are now 1 accounts", ca.Process.Output);
        }
        catch
        {
            output.WriteLine(ca.Process.Output);
            foreach (var one in (await cluster.FindAsync(Events)).Items("items")) output.WriteLine(one.Text("message"));
            throw;
        }

        async Task<string?> NewSerialAsync(string host, string? old) => (await Eventually.BecomesAsync(
            () => Task.WhenAll(ca.SerialAsync(Proxy(1, 443), host), ca.SerialAsync(Proxy(2, 443), host)),
            both => both[0] is { } serial && serial != old && serial == both[1]))[0];
    }

    private static async Task<string> GetAsync(IPEndPoint proxy, string host)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false });
        http.DefaultRequestHeaders.Host = host;
        using var response = await http.GetAsync($"http://{proxy}/a?b");
        return $"{(int)response.StatusCode} {response.Headers.Location}";
    }
}
