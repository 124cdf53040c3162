using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Prints wrk's requests per second through the Ingress, and through nginx as a proxy for the same two pods. Both
/// proxies reuse connections and set the same headers, and neither writes an access log. Needs wrk and nginx.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- ingress [--seconds 15]
/// [--connections 64]</c>
/// </remarks>
internal static class IngressScenario
{
    private const string Common = "daemon off; pid nginx.pid; error_log stderr notice; events {}";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var seconds = arguments.Number("seconds", 15);
        var connections = arguments.Number("connections", 64);
        arguments.RejectOthers();
        using var scratch = new Scratch();
        var ports = Scratch.FreePorts(5);
        var api = ports[0];
        var ingress = ports[1];
        var nginx = ports[2];
        var pods = ports[3..];
        await File.WriteAllTextAsync(scratch["web.yaml"], ManifestsFor(pods));
        await using var dev = BinaryProcess.Start(scratch.DirectoryPath, ($"dev --data data --apply web.yaml "
            + $"--listen 127.0.0.1:{api} --dashboard-listen 127.0.0.1:0 --ingress-listen 127.0.0.1:{ingress} "
            + "--ingress-tls-listen 127.0.0.1:0").Split(' '));
        try
        {
            await dev.WaitForLineAsync("Ready: ", Timeout);
            using var connection = new ApiConnection($"https://127.0.0.1:{api}", scratch["data/pki"]);
            await UntilAsync(connection, "/apis/networking.k8s.io/v1/ingresses", 1,
                one => one.Count("status", "loadBalancer", "ingress") > 0);
            var slices = await UntilAsync(connection, "/apis/discovery.k8s.io/v1/endpointslices", pods.Length,
                one => one.Text("metadata", "labels", "kubernetes.io/service-name") == "web"
                    && one.Items("endpoints").Any(pod => pod.Flag("conditions", "ready") == true));
            var host = slices[0].Items("endpoints").First().Texts("addresses")[0];
            await File.WriteAllTextAsync(scratch["nginx.conf"], ProxyConfiguration(nginx, host, pods));
            await using var proxy =
                BinaryProcess.Start("nginx", scratch.DirectoryPath, null, ["-p", ".", "-c", "nginx.conf"]);
            try
            {
                await proxy.WaitForLineAsync("start worker process", Timeout);
                var ours = await MeasureAsync("Ingress", ingress);
                var theirs = await MeasureAsync("nginx", nginx);
                Console.WriteLine($"ratio    {ours / theirs:0.00} ({connections} connections, {seconds} s each)");
            }
            finally
            {
                proxy.KillTree();
            }
        }
        finally
        {
            dev.Interrupt();
            await dev.WaitForExitAsync(Timeout);
        }

        return 0;

        async Task<double> MeasureAsync(string name, int port)
        {
            Task<Finished> RunWrkAsync() => BinaryProcess.RunAsync("wrk", scratch.DirectoryPath, null,
                ["-t1", $"-c{connections}", $"-d{seconds}", "--latency", $"http://127.0.0.1:{port}/"],
                Timeout + TimeSpan.FromSeconds(seconds));

            // The first run warms up.
            await RunWrkAsync();
            var run = await RunWrkAsync();
            if (run.ExitCode != 0 || run.Output.Contains("Non-2xx") || run.Output.Contains("Socket errors"))
            {
                throw new InvalidOperationException($"requests through {name} failed: {run}");
            }

            string ValueOf(string label) => run.Output.Split(label)[1].Split('\n')[0].Trim();
            var rate = double.Parse(ValueOf("Requests/sec:"), CultureInfo.InvariantCulture);
            Console.WriteLine($"{name,-8} {rate:N0} requests/s, p50 {ValueOf(" 50%")}, p99 {ValueOf(" 99%")}");
            return rate;
        }
    }

    private static async Task<List<JsonObject>> UntilAsync(
        ApiConnection connection, string path, int count, Func<JsonObject, bool> isReady)
    {
        using var limit = new CancellationTokenSource(Timeout);
        while (true)
        {
            using var list = await connection.GetAsync(path, limit.Token);
            var ready = JsonNode.Parse(list.RootElement.GetRawText()).Items("items").Where(isReady).ToList();
            if (ready.Count == count) return ready;
            await Task.Delay(100, limit.Token);
        }
    }

    private static string ProxyConfiguration(int port, string host, int[] pods) => $$"""
        worker_processes auto; {{Common}}
        http {
          access_log off; keepalive_requests 1000000;
          upstream pods {
            {{string.Concat(pods.Select(pod => $"server {host}:{pod}; "))}} keepalive 256; keepalive_requests 1000000;
          }
          server {
            listen 127.0.0.1:{{port}};
            location / {
              proxy_pass http://pods; proxy_http_version 1.1;
              proxy_set_header Connection ""; proxy_set_header Host $http_host;
              proxy_set_header X-Forwarded-For $remote_addr; proxy_set_header X-Real-IP $remote_addr;
              proxy_set_header X-Forwarded-Proto $scheme; proxy_set_header X-Forwarded-Host $http_host;
              proxy_set_header X-Forwarded-Port $server_port;
            }
          }
        }
        """;

    private static string ManifestsFor(int[] pods) => string.Concat(pods.Select(port => $$"""
        apiVersion: v1
        kind: Pod
        metadata: {name: web-{{port}}, labels: {app: web} }
        spec:
          containers:
          - name: nginx
            image: nginx
            ports: [{name: http, containerPort: {{port}} }]
            readinessProbe: {httpGet: {port: http}, periodSeconds: 1, timeoutSeconds: 10}
            command:
            - sh
            - -c
            - |
              echo '{{Common}} http { access_log off; keepalive_requests 1000000;
                server { listen {{port}}; return 200 hello; } }' > nginx.conf
              exec nginx -p . -c nginx.conf 2>/dev/null
        ---

        """)) + """
        apiVersion: v1
        kind: Service
        metadata: {name: web}
        spec: {selector: {app: web}, ports: [{port: 80, targetPort: http}]}
        ---
        apiVersion: networking.k8s.io/v1
        kind: Ingress
        metadata: {name: web}
        spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}
        """;
}
