using System.Collections.Concurrent;
using System.Net;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Operations;

public sealed partial class BackupDrillTests
{
    private const string Bucket = "s3://backups/shared";
    private const string Staging = "--kubeconfig staging/kubeconfig";
    private const string Checksum = "select count(*), md5(string_agg(v, null order by n)) from t";

    // A sidecar of PostgreSQL, which responds with the checksum of the table.
    private const string App = $$"""
        spec:
          template:
            spec:
              containers:
              - name: postgres
              - name: web
                image: localhost/web
                imagePullPolicy: Never
                env: [{name: PATH, value: /usr/bin}]
                command:
                - python3
                - -c
                - |
                  import subprocess, wsgiref.simple_server as server
                  def app(request, respond):
                      respond('200 OK', [])
                      query = '{{Checksum}}'
                      return [subprocess.check_output(['psql', '-h127.0.0.1', '-Upostgres', '-qAtc', query])]
                  server.make_server('', 5000, app).serve_forever()
        """;

    private static readonly IPEndPoint Https = new(IPAddress.Loopback, 443);

    // Each is injected into the next request of its operation.
    private readonly ConcurrentDictionary<string, bool> _stalls = [];

    // Uses fixed ports: .ci/long.d/backups runs it in its own network namespace.
    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "backups")]
    public async Task An_app_survives_the_loss_of_all_hosts_beside_a_cluster_with_the_same_names()
    {
        Assert.SkipWhen(Environment.GetEnvironmentVariable("BACKUP_DRILL_ISOLATED") is null, "run .ci/long backups");
        RequireKubectl();
        await StartS3Async();
        using var s3 = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        s3.BaseAddress = new(_environment["AWS_ENDPOINT_URL_S3"]);
        await using var proxy = await FaultyS3Proxy.StartAsync(request => s3.SendAsync(request));
        proxy.FaultOf = operation => FaultOf(operation, proxy.Requests.Count);
        _environment["AWS_ENDPOINT_URL_S3"] = proxy.Url.AbsoluteUri;
        await using var ca = await Pebble.StartAsync(_scratch, new(IPAddress.Loopback, 80));

        var server = await StartServerAsync("s1", "s1", "--listen 127.0.0.1:7443");
        await StartServerAsync("s1", "staging", "--listen 127.0.0.1:8443");
        await RunAsync($"controlplane backup setup {Bucket} {Staging} --retention 3 "
            + "--recipient $(controlplane backup keygen staging.key)");
        await RunAsync($"{Manual("Set up backups").Replace("backups --", $"{Bucket} --")} --retention 1");
        var serial = await DeployAppAsync(ca);

        await RunAsync(Guide("Drain a node"));
        await RunAsync("kubectl rollout status statefulset db");
        _stalls["part"] = true;
        await RunAsync("controlplane volume backup data-db-0 --name older");
        await RunAsync($"controlplane backup now; controlplane backup now {Staging}");

        // These rows are in a volume backup of which the last cluster backup knows nothing.
        await InsertAsync(100_001, 101_000);
        await RunAsync("controlplane volume backup data-db-0");
        var rows = await RunAsync($"kubectl {PostgresPod.Query} '{Checksum}'");
        Assert.StartsWith("101000|", rows);
        await ServesAsync(ca, rows);
        await CheckKeysAreHiddenAsync();

        foreach (var host in _nodes.Values.Append(server)) host.KillHard();
        foreach (var host in _nodes.Values.Append(server)) await host.WaitForExitAsync();
        await RunAsync($"rm -rf s1 worker-* backup.pub; controlplane backup now {Staging}");
        var ofStaging = await ListAsync(Bucket, "staging.key");
        var original = Assert.Single(await ListAsync(Bucket, "backup.key"));
        Assert.Equal(3, ofStaging.Length);

        await RestoreAllHostsAsync();
        await ServesAsync(ca, rows);
        Assert.Equal(serial, await ca.SerialAsync(Https, "shop.test"));

        // Backups continue without a new setup, and spare the files of the lost cluster and of the other one.
        await RunAsync("kubectl annotate namespace default controlplane.dev/volume-backup-retention=1; "
            + "controlplane backup now; controlplane volume backup data-db-0; "
            + "controlplane volume restore older --backup older");
        Assert.Equal(original, (await ListAsync(Bucket, "backup.key"))[0]);
        Assert.Equal(ofStaging, await ListAsync(Bucket, "staging.key"));
        await RunAsync($"for backup in {string.Join(' ', ofStaging)}; do controlplane backup restore $backup --dry-run "
            + "--identity staging.key --data unused --name s1 --initial-cluster s1=127.0.0.1:1; done");
        output.WriteLine(string.Join('\n', proxy.Requests.CountBy(request => request).Select(pair => $"{pair}")));
        Assert.Equal(3, proxy.Requests.Count(request => request.Fault == S3Fault.Stall));
        Assert.Contains(("complete", S3Fault.Cut), proxy.Requests);
    }

    private S3Fault FaultOf(string operation, int count)
    {
        if (_stalls.TryRemove(operation, out _)) return S3Fault.Stall;
        if (operation == "complete" && count % 2 == 0) return S3Fault.Cut;
        return (count % 7) switch
        {
            1 or 2 => S3Fault.Throttle,
            4 => S3Fault.Cut,
            _ => S3Fault.None,
        };
    }

    // Returns the serial number of its certificate.
    private async Task<string?> DeployAppAsync(Pebble ca)
    {
        File.WriteAllText(_scratch["db.yaml"], PostgresPod.Manifest("local").Replace("-h ''", "-h 127.0.0.1"));
        File.WriteAllText(_scratch["app.yaml"], App);
        await RunAsync($"kubectl apply -f db.yaml; {Guide("Make a backup consistent")}; "
            + "kubectl patch statefulset db --patch-file app.yaml; kubectl delete pod db-0 --ignore-not-found");
        await StartNodeAsync("worker-1");
        await RunAsync("kubectl rollout status statefulset db; kubectl create service clusterip db --tcp 80:5000; "
            + "kubectl label node worker-1 controlplane.dev/ingress=true; "
            + "kubectl create ingress shop --rule 'shop.test/*=db:80'");
        await StartNodeAsync("worker-2");
        using var cluster = new JsonCluster(_scratch["s1/kubeconfig"]);
        await ca.ConfigureAsync(cluster);
        await RunAsync($"kubectl {PostgresPod.Query} 'create table t (n int, v text)'");
        await InsertAsync(1, 100_000);
        return await Eventually.BecomesAsync(() => ca.SerialAsync(Https, "shop.test"), serial => serial is not null);
    }

    private async Task CheckKeysAreHiddenAsync()
    {
        const string Read = "kubectl get secret -n kube-system controlplane-backup -o jsonpath={.data.volume-keys}";
        var volumeKey = await RunAsync($"{Read} | base64 -d");
        Assert.StartsWith("AGE-SECRET-KEY-1", volumeKey);
        Assert.DoesNotContain(volumeKey, File.ReadAllText(_scratch["backup.key"]));

        // The database is a host process.
        await RunAsync("kubectl label namespace default pod-security.kubernetes.io/enforce=privileged");
        await RunAsync("controlplane user add team --role admin -n default");
        await FailsAsync($"{Read} --kubeconfig team.kubeconfig", "forbidden");
        await FailsAsync($"{Read} --as system:node:worker-2 --as-group system:nodes", "forbidden");
        Assert.Equal("", await RunAsync($"grep -rlF -e AGE-SECRET-KEY -e $({Read}) s1 worker-* || [ $? = 1 ]"));
    }

    private async Task RestoreAllHostsAsync()
    {
        var restore = Regex.Replace(Recovery("Restore a backup").Replace("restore backups", $"restore {Bucket}"),
            "--initial-cluster .*", "--initial-cluster n1=127.0.0.1:7000");
        _stalls["read"] = true;
        await RunAsync(restore);
        await StartServerAsync("n1", "n1", "--listen 127.0.0.1:6443 --peer-listen 127.0.0.1:7000");
        _environment["KUBECONFIG"] = "n1/kubeconfig";
        await StartNodeAsync("worker-3");
        _stalls["read"] = true;

        // The original's heartbeat is still fresh.
        await RunAsync($"{Recovery("Recover from the loss of all hosts")} --force");
    }

    private Task<string> InsertAsync(int first, int last) => RunAsync($"kubectl {PostgresPod.Query} "
        + $"'insert into t select n, md5(random()::text) from generate_series({first}, {last}) n'");

    private Task<string> ServesAsync(Pebble ca, string rows) =>
        Eventually.BecomesAsync(() => FetchAsync(ca), page => page == rows);

    // Returns the error if there is no page.
    private async Task<string> FetchAsync(Pebble ca)
    {
        using var http = new HttpClient(
            new SocketsHttpHandler { UseProxy = false, SslOptions = { CertificateChainPolicy = ca.Trust } });
        http.DefaultRequestHeaders.Host = "shop.test";
        try
        {
            return await http.GetStringAsync($"https://{Https}/");
        }
        catch (HttpRequestException failure)
        {
            return failure.Message + await RunAsync("kubectl get pods -Ao wide; kubectl logs db-0 -c web 2>&1 || true");
        }
    }
}
