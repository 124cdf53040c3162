using ControlPlane.Client.Configuration;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Jobs;

/// <summary>Runs jobs with a kubeconfig whose token comes from an exec plug-in.</summary>
public sealed class JobLoginTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Research = "/api/v1/namespaces/research";

    // One task after the other. The first waits for the test.
    private const string Run = "controlplane job run --kubeconfig ../sso.kubeconfig --image tools --array 0-1 "
        + "--parallel 1 --volume images:/data";

    private readonly ResearchCluster _cluster = new(output);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    public async Task A_job_run_outlasts_its_token_whether_or_not_the_plugin_reports_an_expiry()
    {
        await _cluster.StartAsync(nodeCount: 1);
        await _cluster.Admin.CreateAsync($"{Research}/serviceaccounts", "metadata: {name: sso}");
        await _cluster.Admin.CreateAsync("/apis/rbac.authorization.k8s.io/v1/namespaces/research/rolebindings", """
            metadata: {name: sso}
            roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
            subjects: [{kind: ServiceAccount, name: sso, namespace: research}]
            """);
        WriteKubeConfig("sso", """
            exec: {apiVersion: client.authentication.k8s.io/v1, command: sh, args: [../login.sh]}
            """);
        await OutlastAsync("expiring", """, "expirationTimestamp": "$(date -u -d +2seconds +%FT%TZ)" """);
        await OutlastAsync("revoked", "");
    }

    private async Task OutlastAsync(string name, string expiry)
    {
        _cluster.Write("login.sh", $$"""
            token=$(cat ../token)
            echo $token >>../{{name}}.issued
            cat <<END
            {"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential",
             "status": {"token": "$token"{{expiry}} } }
            END
            """);
        var first = await IssueAsync($"{name}-first");
        await using var client = _cluster.Start($"{Run} --name {name} -- sh -c 'echo started $JOB_COMPLETION_INDEX; "
            + $"until [ -e /data/{name} ]; do sleep 0.2; done; echo ended $JOB_COMPLETION_INDEX'");
        await client.WaitForLineAsync("started 0");

        // A ServiceAccount's token lasts at least ten minutes, but ends with the Secret that it is bound to.
        var second = await IssueAsync($"{name}-second");
        await _cluster.Admin.DeleteAsync($"{Research}/secrets/{name}-first");
        WriteKubeConfig("first", $"token: {first}");
        await Eventually.BecomesAsync(
            () => _cluster.RunAsync("controlplane get pods --kubeconfig ../first.kubeconfig || true"),
            result => result.Error.Contains("Unauthorized"));

        _cluster.Write($"images/{name}", "");
        var exitCode = await client.WaitForExitAsync();
        output.WriteLine(client.Output);
        Assert.Equal(0, exitCode);
        Assert.Contains("ended 1", client.Output);
        Assert.Equal([first, second], File.ReadAllLines(_cluster.Scratch[$"{name}.issued"]).Distinct());
    }

    // Makes the plug-in return a new token.
    private async Task<string> IssueAsync(string secret)
    {
        await _cluster.Admin.CreateAsync($"{Research}/secrets", $"metadata: {{name: {secret}}}");
        var issued = await _cluster.Admin.CreateAsync($"{Research}/serviceaccounts/sso/token",
            $"spec: {{boundObjectRef: {{apiVersion: v1, kind: Secret, name: {secret}}}}}");
        var token = issued.Text("status", "token");
        _cluster.Write("token.new", token);
        File.Move(_cluster.Scratch["token.new"], _cluster.Scratch["token"], overwrite: true);
        return token;
    }

    private void WriteKubeConfig(string name, string user)
    {
        var admin = KubeConfig.Load(_cluster.Pool.KubeConfig).Resolve();
        _cluster.Write("ca.crt", admin.CertificateAuthorities.ExportCertificatePems());
        _cluster.Write($"{name}.kubeconfig", $$"""
            current-context: a
            contexts: [{name: a, context: {cluster: a, user: a, namespace: research} }]
            clusters: [{name: a, cluster: {server: "{{admin.Servers[0]}}", certificate-authority: ca.crt} }]
            users: [{name: a, user: { {{user}} } }]
            """);
    }
}
