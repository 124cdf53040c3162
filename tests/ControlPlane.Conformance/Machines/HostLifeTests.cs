using System.Text.RegularExpressions;
using ControlPlane.Client.Configuration;
using ControlPlane.Harness;
using ControlPlane.Server.Security;

namespace ControlPlane.Conformance.Machines;

/// <summary>Upgrades, reboots and replaces hosts, each with one command.</summary>
[Trait("Suite", "Long")]
[Trait("Part", "hosts")]
public sealed class HostLifeTests(ITestOutputHelper output) : ShopHosts(output, "docs/operations/install.md")
{
    private const string Prepare = "controlplane host prepare-reboot";
    private const string Remove = "controlplane host remove host-3 --powered-off";
    private const string UpgradeLog = "cat /var/log/controlplane-upgrade.service.log";

    private const string Workloads = """
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          replicas: 2
          selector: {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}}
            spec:
              terminationGracePeriodSeconds: 1
              containers: [{name: main, image: busybox, command: [sleep, '7777']}]
        ---
        apiVersion: apps/v1
        kind: StatefulSet
        metadata: {name: notes}
        spec:
          selector: {matchLabels: {app: notes}}
          template:
            metadata: {labels: {app: notes}}
            spec:
              terminationGracePeriodSeconds: 1
              containers:
              - name: main
                image: busybox
                command: [sleep, '7777']
                volumeMounts: [{name: data, mountPath: /data}, {name: cache, mountPath: /cache}]
          volumeClaimTemplates:
          - metadata: {name: data}
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
          - metadata: {name: cache, annotations: {controlplane.dev/disposable: 'true'}}
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
        ---
        apiVersion: v1
        kind: Pod
        metadata: {name: nightly, annotations: {controlplane.dev/finish-before-drain: 'true'}}
        spec:
          restartPolicy: Never
          containers: [{name: main, image: busybox, command: [sh, -c, 'until [ -e /end ]; do sleep 1; done']}]
        """;

    [SlowFact]
    public async Task An_upgrade_is_one_setup_on_each_host_and_waits_for_a_server_that_is_down()
    {
        var released = Environment.GetEnvironmentVariable("RELEASE_BINARY_a4004e55");
        Assert.SkipWhen(released is null, "RELEASE_BINARY_a4004e55 is not set; run .ci/long hosts");
        await Hosts.StartAsync(3);
        for (var host = 1; host <= 3; host++) await UseBinaryAsync(host, released);
        await Hosts.OkAsync(1, "controlplane setup");
        for (var host = 2; host <= 3; host++) await JoinAsync(host, "10.0.0.1", isServer: true);

        var upgrade = $"'{BinaryProcess.BinaryPath}' setup";
        Assert.Contains("upgrades it by itself", await Hosts.OkAsync(1, upgrade));
        await Hosts.OkAsync(1, "controlplane setup");
        await Hosts.FailsAsync(1, "test -e /etc/systemd/system/controlplane-upgrade.service");

        await Hosts.OkAsync(1, upgrade);
        await Hosts.OkAsync(2, upgrade);
        await Hosts.OkAsync(3, $"systemctl stop {Server}");
        await UntilAsync(1, UpgradeLog, "the server host-3 is of an earlier release");
        Assert.Equal(3, Regex.Count(await RunAsync("controlplane get nodes"), @"v0\.7\."));

        Assert.Contains("Add --accept-changes", await Hosts.FailsAsync(3, upgrade));
        await Hosts.OkAsync(3, $"{upgrade} --accept-changes");
        await UntilUpgradedAsync();
        Assert.DoesNotContain("upgrade", await RunAsync("controlplane get leases -n kube-system"));
    }

    [SlowFact]
    public async Task A_host_is_rebooted_and_then_replaced_and_its_old_self_stays_out()
    {
        await BootAsync(4);
        await Hosts.OkAsync(1, "echo CONTROLPLANE_HISTORY=11m > /etc/default/controlplane-server; controlplane setup");
        var joined = await JoinAsync(2, "10.0.0.1", isServer: true);
        Assert.Contains("server host-2 lacks settings that another server has: --history", joined);
        await JoinAsync(3, "10.0.0.1", isServer: true);
        await RunAsync("kubectl cordon host-1 host-2");
        await ApplyAsync(Workloads);
        await UntilAsync(1, $"{Admin}kubectl get pods | grep -c 1/1", "^4");
        await RunAsync("kubectl uncordon host-1 host-2; kubectl exec notes-0 -- busybox touch /data/row");

        await PrepareAndRebootAsync();
        await ReplaceAsync();
    }

    [SlowFact]
    public async Task Setup_repairs_a_host_without_its_first_server_or_a_usable_certificate()
    {
        await Hosts.StartAsync(4);
        await Hosts.OkAsync(1, "controlplane setup");
        for (var host = 2; host <= 3; host++) await JoinAsync(host, "10.0.0.1", isServer: true);
        await JoinAsync(4, "10.0.0.3");
        await Hosts.DestroyAsync(3);
        Assert.Contains("Ready: host-4", await Hosts.OkAsync(4, "controlplane setup"));

        await RunAsync("controlplane keys revoke --node host-4; controlplane token create --node host-4 > token");
        await Hosts.OkAsync(4, $"systemctl restart {Agent}");
        await UntilAsync(4, "cat /var/log/*agent*.log", "rejected the token or certificate");
        Assert.Contains("was revoked", await Hosts.FailsAsync(4, "controlplane setup"));
        Copy("token", to: 4);
        Assert.Contains("Ready: host-4", await Hosts.OkAsync(4, "controlplane setup --token-file token"));

        await IssueInFutureAsync();
        Assert.Matches("(?s)Restarting the agent.*Ready: host-1", await RunAsync("controlplane setup"));

        await Hosts.OkAsync(2, $"systemctl stop {Server}; ip address flush dev eth0");
        await Hosts.OkAsync(1, $"systemctl restart {Server}");
        await UntilAsync(1, $"{Admin}controlplane doctor", "there is no leader");
        await UntilAsync(2, $"{Admin}timeout 10 controlplane status", "^warning: 10.0.0.2 is not an address of this");
    }

    // Gives the first host's agent the certificate of a clock that was a week ahead.
    private async Task IssueInFutureAsync()
    {
        await Hosts.OkAsync(1, $"cp -r /var/lib/controlplane/server/pki '{Hosts.Scratch.DirectoryPath}'");
        var identity = PkiDirectory.OpenOrCreate(Hosts.Scratch.DirectoryPath, [], TimeProvider.System);
        const string user = "system:node:host-1";
        var issued = identity.Keys.Active.Authority.IssueClient(user, "system:nodes", DateTimeOffset.UtcNow.AddDays(7));
        var config = KubeConfigWriter.ToYaml("controlplane", user, [new Uri("https://10.0.0.1:6443")],
            identity.AuthorityPem, issued.CertificatePem, issued.KeyPem);
        await File.WriteAllTextAsync(Hosts.PathOn(1, "/var/lib/controlplane/agent/kubeconfig"), config);
    }

    private async Task PrepareAndRebootAsync()
    {
        var impatient = await FailsAsync($"{Prepare} host-3 --timeout 1s");
        Assert.Contains("It waits for the scheduled run in pod default/nightly", impatient);
        Assert.DoesNotContain("SchedulingDisabled", await RunAsync("kubectl get nodes"));

        await RunAsync("kubectl exec nightly -- busybox touch /end; controlplane move-leader host-3 || true");
        var prepared = await RunAsync(BlocksOf("Reboot or shut down a host", 2)[0].Replace("host-2", "host-3"));
        Assert.Matches("Moved the leadership.*\nThe reboot stops pod default/notes-0\nReady: reboot", prepared);
        Assert.DoesNotContain("host-3", await RunAsync("kubectl get pods -l app=web -o wide"));
        Assert.Contains("which needs the server host-3", await FailsAsync($"{Prepare} host-2 --timeout 0s"));

        await ShutDownAsync(3);
        await BootAgainAsync(3);
        await UntilAsync(1, $"{Admin}kubectl get node host-3", "host-3 +Ready ");
        await UntilAsync(1, $"{Admin}kubectl exec notes-0 -- busybox ls /data", "(?m)^row$");
        await RunAsync($"{Prepare} host-2; {Prepare} host-2 --cancel");
        Assert.DoesNotContain("SchedulingDisabled", await RunAsync("kubectl get nodes"));
    }

    private async Task ReplaceAsync()
    {
        Assert.Contains("the server host-3 responds", await FailsAsync(Remove));
        await Hosts.OkAsync(3, $"systemctl stop {Server}");
        Assert.Contains("the agent of host-3 responds", await FailsAsync(Remove));

        await Hosts.OkAsync(3, $"touch /run/shutdown; systemctl stop {Agent}; rm /run/shutdown /var/log/*.log");
        var removal = await RunAsync(Remove);
        Assert.Contains("Deleted the disposable claim default/cache-notes-0", removal);
        Assert.Contains("claims: default/data-notes-0\nTo restore them, run: controlplane backup recover", removal);
        Assert.DoesNotContain("host-3", await RunAsync("controlplane member list; kubectl get nodes,pods -o wide"
            + " | grep -v Completed"));
        Assert.Contains("default/data-notes-0", await RunAsync(Remove));

        await Hosts.OkAsync(3, $"systemctl start {Server}; systemctl start {Agent}");
        await UntilAsync(3, "cat /var/log/*agent*.log", "was removed with `controlplane host remove`");
        Assert.Contains("was removed from the cluster", await Hosts.FailsAsync(3, "controlplane setup"));
        Assert.DoesNotContain("host-3", await RunAsync("kubectl get nodes"));

        Assert.Contains("Ready: host-3", await JoinAsync(4, "10.0.0.1", isServer: true, "--name host-3"));
        var repeat = $"{Remove} {Regex.Match(removal, @"--uid \S+").Value}";
        Assert.Contains("nothing was changed", await RunAsync(repeat));
        Assert.Equal("true", await RunAsync("kubectl get pv $(kubectl get pvc data-notes-0 -o "
            + @"jsonpath={.spec.volumeName}) -o 'jsonpath={.metadata.annotations.controlplane\.dev/node-lost}'"));
    }
}
