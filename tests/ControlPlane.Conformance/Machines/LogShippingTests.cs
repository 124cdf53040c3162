using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

public sealed class LogShippingTests
{
    // 12 MB in all. The second half, which has the rotation, waits for a file. Stderr interrupts each line.
    private const string Pods = """
        apiVersion: v1
        kind: Pod
        metadata: {name: talk, labels: {app: shop}}
        spec:
          containers:
          - name: main
            image: tools
            command: [sh, -c, 'say() { for n in $(seq $1 $2); do printf "$n %04000d" 0; echo $n >&2; echo; done; };
              say 1 1500; until test -e /go; do sleep 1; done; say 1501 3000; exec sleep 1000']
        ---
        apiVersion: v1
        kind: Pod
        metadata: {name: peek, namespace: kube-public, annotations: {controlplane.dev/runtime: process}}
        spec: {containers: [{name: main, image: tools, command: [sleep, "1000"]}]}
        """;

    [SlowFact]
    public async Task A_host_process_does_not_see_the_standard_directories_of_another_agent()
    {
        const string paths = "/var/log/pods /var/log/containers /var/lib/kubelet";
        await using var pool = new MachinePool();
        await pool.StartAsync("usual");
        Assert.Equal("3\n", await pool.OnAsync("machine-1", "set -e; mount -t tmpfs own /var/log; mount -t tmpfs own "
            + $"/var/lib; for path in {paths}; do mkdir -p $path/x; done; find {paths} -name x | wc -l"));
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, pool.KubeConfig, pool.Scratch);
        await kubectl.OkWithInputAsync(Pods.Split("---")[1], "apply", "-f", "-");
        await kubectl.OkAsync("wait", "-n", "kube-public", "pod/peek", "--for=condition=Ready");
        Assert.Empty(
            await kubectl.OkAsync("exec", "-n", "kube-public", "peek", "--", "sh", "-c", $"find {paths} -name x"));
    }

    [SlowFact]
    public async Task Rsyslog_ships_each_line_once_with_its_labels_across_an_agent_restart_and_a_rotation()
    {
        Assert.SkipWhen(TestImage.FindBinary("rsyslogd") is null, "rsyslog-kubernetes is not installed");
        await using var pool = new MachinePool();
        await pool.StartAsync("standard-paths");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, pool.KubeConfig, pool.Scratch);
        await kubectl.OkAsync("apply", "-f", Path.Combine(AppContext.BaseDirectory, "Machines/rsyslog.yaml"));
        await kubectl.OkAsync("rollout", "status", "-n", "kube-system", "daemonset/rsyslog");
        await kubectl.OkWithInputAsync(Pods, "apply", "-f", "-");
        await AssertShippedAsync(1500);
        await kubectl.OkAsync("wait", "-n", "kube-public", "pod/peek", "--for=condition=Ready");
        Assert.Empty(await kubectl.OkAsync("exec", "-n", "kube-public", "peek", "--", "ls", "/var/log/pods"));

        await kubectl.OkAsync("exec", "talk", "--", "sh", "-c", ": > /go");
        await pool.OnAsync("machine-1", "kill -9 $(cat agent.pid)");
        await AssertShippedAsync(3000);
        Assert.Matches(@"^700\n700\n0\.log\n0\.log\.\d{8}-\d{6}\n$",
            await pool.OnAsync("machine-1", "cd /var/log; stat -c %a pods containers; ls pods/default_talk_*/main"));
        var id = await kubectl.OkAsync("get", "pod/talk", "-o=jsonpath={.status.containerStatuses[0].containerID}");
        Assert.Equal("1\n",
            await pool.OnAsync("machine-1", $"ls /var/log/containers/*-{id.Split("://")[1]}.log | wc -l"));

        async Task AssertShippedAsync(int count)
        {
            var shipped = await pool.OnAsync("machine-1", "for try in $(seq 200); do "
                + $"[ $(cat /var/log/shipped | wc -l) -ge {2 * count} ] && break; sleep .2; done; "
                + "cut -d' ' -f1,3-5 /var/log/shipped | sort -k4,4n -k2,2");
            var expected = Enumerable.Range(1, count)
                .SelectMany(n => (string[])[$"shop stderr F {n}", $"shop stdout F {n}"]);
            Assert.Equal(expected, shipped.Trim().Split('\n'));
        }
    }
}
