using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

public sealed class ImportedNetworkTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly AppCluster _cluster = new(output);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    public async Task Another_namespace_reaches_only_the_published_port_of_an_imported_project()
    {
        Assert.SkipWhen(TestImage.FindBinary("busybox") is null, "busybox is not installed");
        var users = TestImage.Layer(TestImage.Text("etc/passwd", "www-data:x:33:33::/:/bin/sh\n"));
        _cluster.Registry.Add("library/box", TestImage.Of([], [TestImage.Binaries("busybox"), users]));
        await _cluster.StartAsync(nodeCount: 2);
        _cluster.Write("compose.yaml", """
            x-server: &server {image: box, command: busybox httpd -f -p 8080 -h /etc, restart: always}
            services:
              db: {<<: *server}
              app: {<<: *server, user: www-data, ports: ["3000:8080"]}
            """);
        await _cluster.ShellAsync($"""
            $CLI import shop/compose.yaml | kubectl apply -f -
            kubectl create namespace other
            kubectl -n other create deployment stranger --image box -- busybox sleep 999
            kubectl wait --for=condition=Available deployments --all --all-namespaces {TestTimeout.Flag}
            """);

        Assert.Equal("33\n", await _cluster.ShellAsync("kubectl exec deploy/app -- busybox id -u"));
        await Eventually.BecomesAsync(() => IsReachableAsync("deploy/app", "db:8080"), isOpen => isOpen);
        await Eventually.BecomesAsync(
            () => IsReachableAsync("-n other deploy/stranger", "app-published.default:3000"), isOpen => isOpen);
        var address = await _cluster.ShellAsync(
            "kubectl get pods -l app.kubernetes.io/name=db -o jsonpath={.items[0].status.podIP}");
        Assert.False(await IsReachableAsync("-n other deploy/stranger", $"{address}:8080"));
    }

    private async Task<bool> IsReachableAsync(string client, string server)
    {
        var page = await _cluster.ShellAsync($"printf 'GET /passwd HTTP/1.0\\r\\n\\r\\n' | kubectl exec -i {client} -- "
            + $"busybox nc -w 2 {server.Replace(':', ' ')} || :");
        return page.Contains("www-data");
    }
}
