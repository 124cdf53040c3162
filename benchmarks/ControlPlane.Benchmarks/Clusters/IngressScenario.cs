using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Prints the CPU time per request of the ingress, nginx and Traefik, each in front of the same two pods, which return
/// 1 kB. Needs wrk, nginx and traefik on the PATH.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- ingress [--seconds 10]
/// [--connections 64]</c>
/// </remarks>
internal static class IngressScenario
{
    // A name, because a client sends no SNI for an address.
    private const string Host = "localhost";

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var seconds = arguments.Number("seconds", 10);
        var connections = arguments.Number("connections", 64);
        arguments.RejectOthers();
        using var scratch = new Scratch();
        var ports = Scratch.FreePorts(9);
        var podPorts = ports[7..];
        await File.WriteAllTextAsync(scratch["web.yaml"], ManifestsFor(podPorts) + WriteCertificate(scratch));
        await using var dev = BinaryProcess.Start(scratch.DirectoryPath, ($"dev --data data --apply web.yaml "
            + $"--listen 127.0.0.1:{ports[6]} --dashboard-listen 127.0.0.1:0 --ingress-listen 127.0.0.1:{ports[0]} "
            + $"--ingress-tls-listen 127.0.0.1:{ports[1]}").Split(' '));
        try
        {
            await dev.WaitForLineAsync("Ready: ");
            using var connection = new ApiConnection($"https://127.0.0.1:{ports[6]}", scratch["data/pki"]);
            using var ingress = await ProxyProcess.FindAsync(connection);
            var podAddress = await PodAddressAsync(connection, podPorts.Length);
            var pods = Array.ConvertAll(podPorts, port => $"{podAddress}:{port}");
            await File.WriteAllTextAsync(scratch["nginx.conf"], ReferenceProxies.Nginx(ports[2], ports[3], pods));
            await File.WriteAllTextAsync(scratch["routes.yaml"], ReferenceProxies.TraefikRoutes(pods));
            await using var nginx =
                BinaryProcess.Start("nginx", scratch.DirectoryPath, null, ["-p", ".", "-c", "nginx.conf"]);
            await using var traefik = BinaryProcess.Start("traefik", scratch.DirectoryPath, null,
                ReferenceProxies.TraefikArguments(ports[4], ports[5], "routes.yaml"));

            (string Name, int Id)[] proxies = [("Ingress", ingress.Id), ("nginx", nginx.Id), ("Traefik", traefik.Id)];
            var load = new Load(scratch.DirectoryPath, connections, seconds);
            foreach (var (offset, scheme) in ((string[])["http", "https"]).Index())
            {
                foreach (var (index, proxy) in proxies.Index())
                {
                    var result = await load.MeasureAsync(proxy.Id, $"{scheme}://{Host}:{ports[(2 * index) + offset]}/");
                    Console.WriteLine($"{scheme,-5} {proxy.Name,-8} {result}");
                }
            }
        }
        finally
        {
            dev.Interrupt();
            await dev.WaitForExitAsync();
        }

        return 0;
    }

    private static async Task<string> PodAddressAsync(ApiConnection connection, int podCount)
    {
        var slices = await ProxyProcess.UntilListedAsync(connection, "/apis/discovery.k8s.io/v1/endpointslices",
            podCount, one => one.Text("metadata", "labels", "kubernetes.io/service-name") == "web"
                && one.Items("endpoints").Any(pod => pod.Flag("conditions", "ready") == true));
        return slices[0].Items("endpoints").First().Texts("addresses")[0];
    }

    /// <returns>The manifest of a Secret with the same certificate.</returns>
    private static string WriteCertificate(Scratch scratch)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={Host}", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(Host);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        return $$"""
            ---
            apiVersion: v1
            kind: Secret
            metadata: {name: web}
            type: kubernetes.io/tls
            data:
              tls.crt: {{Write("tls.crt", certificate.ExportCertificatePem())}}
              tls.key: {{Write("tls.key", key.ExportPkcs8PrivateKeyPem())}}
            """;

        string Write(string file, string pem)
        {
            File.WriteAllText(scratch[file], pem);
            return Convert.ToBase64String(Encoding.ASCII.GetBytes(pem));
        }
    }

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
              echo '{{ReferenceProxies.NginxProcess}} http { access_log off; keepalive_requests 1000000;
                server { listen {{port}}; return 200 {{new string('x', 1000)}}; } }' > nginx.conf
              exec nginx -p . -c nginx.conf 2>/dev/null
        ---

        """)) + $$"""
        apiVersion: v1
        kind: Service
        metadata: {name: web}
        spec: {selector: {app: web}, ports: [{port: 80, targetPort: http}]}
        ---
        apiVersion: networking.k8s.io/v1
        kind: Ingress
        metadata: {name: web, annotations: {controlplane.dev/https-redirect: "false"} }
        spec:
          tls: [{hosts: [{{Host}}], secretName: web}]
          rules:
          - host: {{Host}}
            http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80} } } }]}

        """;

    private sealed record Load(string Directory, int Connections, int Seconds)
    {
        public async Task<string> MeasureAsync(int processId, string url)
        {
            // This also warms the proxy up.
            await Eventually.BecomesAsync(() => RunWrkAsync(url, seconds: 2), HasSucceeded);
            using var process = Process.GetProcessById(processId);
            var before = process.TotalProcessorTime;
            var run = await RunWrkAsync(url, Seconds);
            process.Refresh();
            var used = process.TotalProcessorTime - before;
            if (!HasSucceeded(run)) throw new InvalidOperationException($"requests to {url} failed: {run}");

            var count = long.Parse(Find(@"(\d+) requests in"), CultureInfo.InvariantCulture);
            return $"{used.TotalMicroseconds / count,4:0} µs of CPU per request, {count / Seconds,6:N0} requests/s, "
                + $"p50 {Find(@" 50% +(\S+)")}, p99 {Find(@" 99% +(\S+)")}, {process.WorkingSet64 >> 20} MiB resident";

            string Find(string pattern) => Regex.Match(run.Output, pattern).Groups[1].Value;
        }

        private static bool HasSucceeded(Finished run) =>
            run.ExitCode == 0 && !run.Output.Contains("Non-2xx") && !run.Output.Contains("Socket errors");

        private Task<Finished> RunWrkAsync(string url, int seconds) => BinaryProcess.RunAsync("wrk", Directory, null,
            ["-t1", $"-c{Connections}", $"-d{seconds}", "--latency", url]);
    }
}
