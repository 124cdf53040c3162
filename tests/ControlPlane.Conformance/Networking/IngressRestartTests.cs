using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Networking;

/// <summary>The proxy's real DaemonSet in <c>controlplane dev</c>.</summary>
[Collection(nameof(HostPortTests))]
public sealed class IngressRestartTests(ITestOutputHelper output)
{
    private const string Proxy = "-n kube-system daemonset/controlplane-ingress";

    private const string Manifests = """
        apiVersion: v1
        kind: Pod
        metadata:
          name: echo
          labels: {app: echo}
          annotations: {controlplane.dev/runtime: process, controlplane.dev/host-ports: http}
        spec:
          terminationGracePeriodSeconds: 1
          containers:
          - name: echo
            image: python
            readinessProbe: {tcpSocket: {port: http}, periodSeconds: 1, timeoutSeconds: 30}
            command:
            - python3
            - -c
            - |
              import http.server as s
              class Echo(s.BaseHTTPRequestHandler):
                protocol_version = 'HTTP/1.1'
                def log_message(self, *_): pass
                def do_POST(self):
                  body = self.rfile.read(int(self.headers['Content-Length'])) + self.headers['X-Real-IP'].encode()
                  self.wfile.write(b'HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s' % (len(body), body))
              s.ThreadingHTTPServer.request_queue_size = 128
              s.ThreadingHTTPServer(('', $(PORT)), Echo).serve_forever()
        ---
        apiVersion: v1
        kind: Service
        metadata: {name: echo}
        spec: {selector: {app: echo}, ports: [{port: 80, targetPort: http}]}
        """;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [SlowFact]
    public async Task A_rolling_restart_under_load_fails_no_request_and_later_settings_take_effect()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/python3"), "python3 is not installed");
        using var scratch = new Scratch();
        var address = new IPEndPoint(IPAddress.Loopback, Scratch.FreePorts(1)[0]);
        await File.WriteAllTextAsync(scratch["echo.yaml"], Manifests, Token);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, scratch["data/kubeconfig"], scratch);
        Task<string> RunAsync(string command) => kubectl.OkAsync(command.Split(' '));
        await using var dev = BinaryProcess.Start(scratch.DirectoryPath, ("dev --data data --apply echo.yaml --listen "
            + $"127.0.0.1:0 --dashboard-listen 127.0.0.1:0 --ingress-listen {address} --ingress-tls-listen 127.0.0.1:0")
            .Split(' '));
        try
        {
            await dev.WaitForLineAsync("Ready: ");
            using var cluster = new JsonCluster(scratch["data/kubeconfig"]);
            await RunAsync("create ingress echo --rule=echo.shop.test/*=echo:80");
            await cluster.UntilAsync("/apis/networking.k8s.io/v1/namespaces/default/ingresses/echo",
                ingress => ingress.Count("status", "loadBalancer", "ingress") > 0);
            using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
            Task UntilAsync(string expected) => Eventually.BecomesAsync(
                () => PostAsync(http, address, closes: true), body => body.StartsWith(expected));

            // A proxy that the status names is listening.
            await PostAsync(http, address, closes: true);
            await UntilAsync("from 127.0.0.1");
            await RestartUnderLoadAsync(cluster, RunAsync, address);

            await RunAsync("annotate ingressclass controlplane controlplane.dev/trusted-proxies=127.0.0.1/32");
            await UntilAsync("from 192.0.2.1");
            await RunAsync("annotate namespace kube-public controlplane.dev/ingress-domains=shop.test");
            await UntilAsync("404");
            await cluster.UntilAsync("/api/v1/namespaces/default/events", list => $"{list}".Contains("HostConflict"));
        }
        catch
        {
            output.WriteLine(dev.Output);
            output.WriteLine($"{await kubectl.RunAsync("events", "-A")}");
            output.WriteLine($"{await kubectl.RunAsync($"logs {Proxy}".Split(' '))}");
            throw;
        }
        finally
        {
            dev.Interrupt();
            await dev.WaitForExitAsync();
        }
    }

    private async Task RestartUnderLoadAsync(
        JsonCluster cluster, Func<string, Task<string>> runAsync, IPEndPoint address)
    {
        const string Pods = "/api/v1/namespaces/kube-system/pods?labelSelector=app%3Dcontrolplane-ingress";
        var oldName = (await cluster.FindAsync(Pods)).Items("items").Single().Text("metadata", "name");
        using var open = new TcpClient();
        await open.ConnectAsync(address, Token);
        await open.Client.SendAsync(
            "POST / HTTP/1.1\r\nHost: echo.shop.test\r\nContent-Length: 5\r\n\r\nfr"u8.ToArray(), Token);

        // POSTs, because clients silently repeat a GET. Half of the workers use a new connection each time.
        var outcomes = new ConcurrentDictionary<string, int>();
        var isDone = false;
        var load = Task.WhenAll(Enumerable.Range(0, 4).Select(async worker =>
        {
            using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
            while (!Volatile.Read(ref isDone))
            {
                var post = PostAsync(http, address, closes: worker % 2 == 0);
                var outcome = (await Record.ExceptionAsync(() => post))?.GetBaseException().Message ?? await post;
                outcomes.AddOrUpdate(outcome, 1, (_, count) => count + 1);
            }
        }));
        try
        {
            await runAsync($"rollout restart {Proxy}");
            await Eventually.BecomesAsync(() => runAsync($"logs -n kube-system {oldName}"),
                log => log.Contains("finishing the open requests"));
            await runAsync($"rollout status {Proxy}");
            await open.Client.SendAsync("om "u8.ToArray(), Token);
            Assert.EndsWith("from 127.0.0.1", await new StreamReader(open.GetStream()).ReadToEndAsync(Token));
            await cluster.UntilAsync(Pods, pods => pods.Count("items") == 1);
        }
        finally
        {
            Volatile.Write(ref isDone, true);
            await load;
        }

        output.WriteLine(string.Join('\n', outcomes));
        Assert.Equal(["from 127.0.0.1"], outcomes.Keys);
    }

    private static async Task<string> PostAsync(HttpClient http, IPEndPoint address, bool closes)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, $"http://{address}");
        request.Headers.Host = "echo.shop.test";
        request.Headers.ConnectionClose = closes;
        request.Headers.Add("X-Forwarded-For", "192.0.2.1");
        request.Content = new StringContent("from ");
        using var response = await http.SendAsync(request, Token);
        return await response.Content.ReadAsStringAsync(Token);
    }
}
