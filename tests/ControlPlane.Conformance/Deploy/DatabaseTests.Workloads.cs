using System.Text.RegularExpressions;

namespace ControlPlane.Conformance.Deploy;

// The workloads and users around a manifest's database.
public sealed partial class DatabaseTests
{
    private const string ThreeOrders = """
        apiVersion: controlplane.dev/v1
        kind: DatabaseServer
        metadata: {name: orders-postgres}
        spec:
          engine: postgres
          version: 17
          replicas: 3
        """;

    // PUT /N stores the number, and responds with all numbers.
    private const string OrdersSite = $$$"""
        {{{ThreeOrders}}}
          image: patroni:17
          clients:
          - podSelector: {matchLabels: {app: web}}
          - podSelector: {matchLabels: {app: report}}
          - app: shop
        ---
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          replicas: 2
          selector: &web {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}}
            spec:
              affinity:
                podAntiAffinity:
                  requiredDuringSchedulingIgnoredDuringExecution:
                  - {topologyKey: kubernetes.io/hostname, labelSelector: *web}
              terminationGracePeriodSeconds: 1
              securityContext: {runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
              containers:
              - name: main
                image: patroni:17
                envFrom: [{secretRef: {name: orders-postgres-url}}]
                resources: {requests: {cpu: 10m, memory: 32Mi}}
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
                command: [python3, -c]
                args:
                - |
                  import http.server, os, psycopg2, socketserver
                  class Handler(http.server.BaseHTTPRequestHandler):
                      def do_PUT(self):
                          with psycopg2.connect(os.environ['url'], connect_timeout=3) as connection:
                              sql = connection.cursor()
                              sql.execute('create table if not exists t (n int primary key)')
                              sql.execute('insert into t values (%s) on conflict do nothing', [self.path[1:]])
                              sql.execute("select string_agg(n::text, ',' order by n) from t")
                          self.send_response(200)
                          self.end_headers()
                          self.wfile.write(sql.fetchone()[0].encode())
                  socketserver.ThreadingTCPServer(('', 8000), Handler).serve_forever()
        ---
        apiVersion: v1
        kind: Service
        metadata: {name: web}
        spec: {selector: {app: web}, ports: [{port: 8000}]}
        ---
        apiVersion: networking.k8s.io/v1
        kind: Ingress
        metadata: {name: web}
        spec:
          rules:
          - host: orders.test
            http:
              paths:
              - path: /
                pathType: Prefix
                backend:
                  service: {name: web, port: {number: 8000}}
        """;

    private const string ReportJob = """
        apiVersion: batch/v1
        kind: Job
        metadata: {name: '{{ .Release.Name }}'}
        spec:
          backoffLimit: 0
          template:
            metadata: {labels: {app: '{{ .Release.Name }}'}}
            spec:
              restartPolicy: Never
              securityContext: {runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
              containers:
              - name: main
                image: patroni:17
                envFrom: [{secretRef: {name: '{{ .Values.database }}-url'}}]
                env: [{name: PGCONNECT_TIMEOUT, value: '10'}]
                resources: {requests: {cpu: 10m, memory: 16Mi}}
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
                command: [/bin/sh, -c]
                args:
                - |
                  export PGPASSWORD=$password
                  /usr/lib/postgresql/17/bin/psql -h $host -p $port -Atc 'table t' $database $username
        """;

    private static string HostPsql =>
        Directory.GetFiles("/usr/lib/postgresql", "psql", SearchOption.AllDirectories).Max()!;

    // Returns all numbers, once the site has stored this one through a machine's ingress.
    private Task<string> PutAsync(int number, int machine) => PrintsAsync(
        $"curl -fsS -m 10 --noproxy '*' -X PUT -H 'Host: orders.test' http://{_pool.AddressOf(machine)}/{number}",
        @"^[\d,]+\z");

    // The two releases differ only in their pod's label.
    private async Task OnlyAListedChartReadsAsync(string rows)
    {
        Directory.CreateDirectory(_pool.Scratch["chart/templates"]);
        Write("../chart/Chart.yaml", "{apiVersion: v2, name: report, version: 1.0.0}");
        Write("../chart/values.yaml", "database: orders-postgres");
        Write("../chart/templates/job.yaml", ReportJob);
        await RunAsync("for name in unlisted report; do \"$KUBE_BIN/helm\" install $name ../chart; done");
        await PrintsAsync("sleep 2; kubectl get jobs --no-headers | grep -cE 'Complete|Failed'", "^2");
        Assert.Equal(rows, await RunAsync("kubectl logs job/report"));
        Assert.Contains("timeout expired", await RunAsync("kubectl logs job/unlisted"));
    }

    // Returns a command with which the app prints the rows.
    private async Task<string> DeployReaderAsync()
    {
        BusyBoxImage.Build(HostPsql).Save(_pool.Scratch["base.tar"], "base");
        await DeployAsync("postgres: {server: orders-postgres}");
        return $"controlplane app run '{HostPsql} \"$DATABASE_URL\" -Atc \"table t\"'";
    }

    // Dana is in both teams, so her dry run shows that only the permission is missing.
    private async Task AnotherTeamCannotRestoreAsync()
    {
        await RunAsync("controlplane user add eve --role edit -n production -o ../eve.kubeconfig", isAdmin: true);
        var backup = await PrintsAsync(
            "sleep 1; kubectl get volumebackups | grep -m1 Succeeded | cut -d' ' -f1", "^orders");
        foreach (var name in (string[])[backup, "orders.postgres-17.at-latest"])
        {
            var source = $"backupNamespace: staging, backup: {name}";
            Write("../restore.yaml", $$"""
                {{ThreeOrders}}
                  request: {token: t0, action: Restore, {{source}}}
                ---
                apiVersion: controlplane.dev/v1
                kind: VolumeRestore
                metadata: {name: copy}
                spec: {claim: copy, {{source}}}
                """);
            const string Create = "kubectl create -f ../restore.yaml --kubeconfig";
            await RunAsync($"{Create} ../production.kubeconfig --dry-run=server");
            var rejections = await RunAsync($"{Create} ../eve.kubeconfig", 1);
            Assert.Equal(2, Regex.Count(rejections, "Forbidden.*volumebackups/data.*staging"));
        }
    }

    private async Task ApplyReplicasWithTheImageThatTheStatusNamesAsync()
    {
        Write("../orders.yaml", ThreeOrders);
        await RunAsync("kubectl apply -f ../orders.yaml");
        var message = await PrintsAsync(
            $"sleep 2; kubectl get {Orders} -o jsonpath={{.status.message}}", "run:|failed");
        Assert.Contains("run: controlplane app db image", message);
        var built = await RunAsync(
            $"CONTROLPLANE_REGISTRIES={Mirrors} {message.Split("run: ")[1]}");
        var field = Assert.Single(Regex.Matches(built, "set (image: .*)")).Groups[1].Value;
        Write("../orders.yaml", $"{ThreeOrders}\n  {field}");
        await RunAsync("kubectl apply -f ../orders.yaml");
        await PrintsAsync("sleep 3; kubectl get databaseservers", "Ready .* 3/3");
        Assert.Equal("1", await SqlAsync("create table t as select 1; table t", "-a orders"));
    }
}
