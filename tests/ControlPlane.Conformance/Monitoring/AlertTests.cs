using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Monitoring;

/// <summary>
/// Runs Prometheus with the role, configuration and rules of <c>manifests/monitoring</c>. Only the server's address,
/// the credentials' directory and the intervals differ.
/// </summary>
public sealed class AlertTests : IAsyncDisposable
{
    private readonly Scratch _scratch = new();
    private readonly HttpClient _prometheus =
        new() { BaseAddress = new($"http://127.0.0.1:{Scratch.FreePorts(1)[0]}") };
    private bool _isMounted;

    [SlowFact]
    public async Task Each_fault_fires_its_alert_and_the_doctor_names_it()
    {
        var program = Path.Combine(Environment.GetEnvironmentVariable("KUBE_BIN") ?? "", "prometheus");
        Assert.SkipUnless(
            Environment.IsPrivilegedProcess && File.Exists(program), "needs root and KUBE_BIN/prometheus");
        await ShellAsync("mkdir s2 backups; mount -t tmpfs -o size=400m,mode=700 none s2");
        _isMounted = true;
        var recipient = await ShellAsync("$CP backup keygen backup.key");
        await using var servers = await ServerGroup.StartAsync(_scratch, 3, onEtcd: false,
            "--backup-to", _scratch["backups"], "--backup-recipient", recipient, "--backup-schedule", "@every 10s");
        servers.StartAgent(0, "--name", "n", "--runtime", "process");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, servers.KubeConfig(0), _scratch);
        await using var prometheus = await StartPrometheusAsync(program, kubectl, new Uri(servers.Url(0)).Authority);

        // Three servers, and a node with two pages.
        await WaitForAsync("count(up == 1) == 5 and count(up) == 5");
        await WaitForAsync("controlplane_backup_last_success_timestamp_seconds > 0");
        await WaitForAsync("count(controlplane_raft_member_lag_entries) == 3");
        await WaitForAsync("absent(ALERTS{severity='critical'})");
        Assert.DoesNotContain("no backup", await ShellAsync("$CP doctor"));
        Assert.DoesNotContain("forbidden", prometheus.Output);

        // The disk of s2 is too small for the registry.
        BusyBoxImage.Build().Save(_scratch["base.tar"], "web:1");
        await ShellAsync("$CP image push base.tar");
        await FiresAsync("ImageBlobsMissing", "error   images: server s2 lacks 4 image blobs");

        await ShellAsync("mv backups gone; touch backups");
        await FiresAsync("BackupStale", "error   backup: the last backup is");

        await servers.KillAsync(1);
        await FiresAsync("MemberLost", "error   quorum: server s1 is unreachable");

        ShortenAuthority(_scratch["s1/pki"]);
        servers.Start(1);
        await servers.Server(1).WaitForLineAsync("Ready: ");
        await FiresAsync("CertificateExpiring", "the ca certificate of server s1 expires in 5 days");
        await WaitForAsync("absent(ALERTS{alertname='ControlPlaneMemberLost'})");

        // The log has preallocated space, which the writes must use up.
        if (await servers.LeaderAsync() == 2) await ShellAsync("$CP move-leader");
        await ShellAsync("cat /dev/zero >s2/filler || true");
        await Eventually.BecomesAsync(async () =>
        {
            await kubectl.OkWithInputAsync(string.Concat(Enumerable.Repeat("---\napiVersion: v1\nkind: ConfigMap\n"
                + $"metadata: {{generateName: a}}\ndata: {{a: {new string('a', 1_000_000)}}}\n", 16)),
                "create", "-f", "-");
            return await ShellAsync("$CP member list");
        }, table => Regex.IsMatch(table, "s2 .*reachable, disk full"));
        await FiresAsync("DiskFull", "server s2 cannot write its log: the disk is full");
        Assert.Contains("[-]disk failed", await ShellAsync($"curl -s --cacert ca.crt {servers.Url(2)}/readyz"));
        File.Delete(_scratch["s2/filler"]);
        await WaitForAsync("count(controlplane_disk_full == 0) == 3");
        Assert.DoesNotContain("disk full", await ShellAsync("$CP member list"));
    }

    public async ValueTask DisposeAsync()
    {
        if (_isMounted) await ShellAsync("umount s2");
        _prometheus.Dispose();
        _scratch.Dispose();
    }

    // The same CA, five days before its end.
    private static void ShortenAuthority(string pki)
    {
        using var old = X509Certificate2.CreateFromPemFile($"{pki}/ca.crt", $"{pki}/ca.key");
        var request = new CertificateRequest(old.SubjectName, old.GetECDsaPrivateKey()!, HashAlgorithmName.SHA256);
        foreach (var extension in old.Extensions) request.CertificateExtensions.Add(extension);
        using var shortened = request.CreateSelfSigned(old.NotBefore, DateTimeOffset.UtcNow.AddDays(5));
        File.WriteAllText($"{pki}/ca.crt", shortened.ExportCertificatePem());
    }

    private async Task<BinaryProcess> StartPrometheusAsync(string program, Kubectl kubectl, string server)
    {
        await kubectl.OkWithInputAsync(Repository.Read("manifests/monitoring/role.yaml"), "apply", "-f", "-");
        File.WriteAllText(
            _scratch["token"], await kubectl.OkAsync("create", "token", "prometheus", "-n", "monitoring"));
        File.Copy(_scratch["seed/pki/ca.crt"], _scratch["ca.crt"]);
        File.WriteAllText(_scratch["prometheus.yml"], Repository.Read("manifests/monitoring/prometheus.yml")
            .Replace("/var/run/secrets/kubernetes.io/serviceaccount", _scratch.DirectoryPath)
            .Replace("kubernetes.default.svc", server).Replace("30s", "2s"));
        File.WriteAllText(_scratch["alerts.yml"],
            Regex.Replace(Repository.Read("manifests/monitoring/alerts.yml"), "for: .*", "for: 2s"));
        var process = BinaryProcess.Start(
            program, _scratch.DirectoryPath, null, [$"--web.listen-address={_prometheus.BaseAddress!.Authority}"]);
        await process.WaitForLineAsync("Server is ready");
        return process;
    }

    private async Task FiresAsync(string alert, string finding)
    {
        await WaitForAsync($"ALERTS{{alertname='ControlPlane{alert}',alertstate='firing'}}");
        var report = await ShellAsync("! $CP doctor");
        TestContext.Current.TestOutputHelper!.WriteLine(report);
        Assert.Contains(finding, report);
    }

    private Task<string> WaitForAsync(string query) => Eventually.BecomesAsync(
        async () => (await QueryAsync(query)).Count() > 0 ? ""
            : $"no result for {query}: {(await QueryAsync("up or ALERTS"))?.ToJsonString()}",
        problem => problem == "");

    private async Task<JsonNode?> QueryAsync(string query) => JsonNode.Parse(
        await _prometheus.GetStringAsync($"/api/v1/query?query={Uri.EscapeDataString(query)}")).At("data", "result");

    private async Task<string> ShellAsync(string script)
    {
        Dictionary<string, string> environment =
            new() { ["CP"] = BinaryProcess.BinaryPath, ["KUBECONFIG"] = _scratch["kubeconfig-0"] };
        var finished = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, environment, ["-ec", script]);
        Assert.True(finished.ExitCode == 0, $"{script}: {finished}");
        return finished.Output.Trim();
    }
}
