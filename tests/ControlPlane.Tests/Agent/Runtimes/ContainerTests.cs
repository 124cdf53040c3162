using System.Formats.Tar;
using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using ControlPlane.Tests.Agent.Streams;
using ControlPlane.Tests.Agent.Usage;

namespace ControlPlane.Tests.Agent.Runtimes;

[Collection(ImageSupport.OneAtATime)]
public sealed class BuiltInContainerTests() : ContainerTests(AgentRuntime.Images)
{
    [Fact(Explicit = true)]
    public async Task The_strict_supplementalGroupsPolicy_ignores_the_groups_of_the_image() =>
        Assert.Equal("102 7\n", await Node.RunAsync("p", """
            securityContext: {runAsUser: 101, supplementalGroups: [7], supplementalGroupsPolicy: Strict}
            containers: [{script: id -G}]
            """));
}

[Collection(ImageSupport.OneAtATime)]
[Trait("Suite", "Long")]
[Trait("Part", "runtimes")]
public sealed class ContainerdContainerTests() : ContainerTests(AgentRuntime.Oci)
{
    [Fact(Explicit = true)]
    public async Task The_CPU_time_of_a_process_in_another_session_counts()
    {
        Node.Start("p", """containers: [{script: 'setsid sh -c "while :; do :; done" & exec sleep 600'}]""");
        using var stream = await Node.Streams.NextAsync();
        _ = await FakeStreams.ReceiveAsync(stream);
        await Eventually.BecomesAsync(() => UsageTests.RequestUsageAsync(stream, null),
            report => report.Pods is [{ Containers: [{ Usage.CpuSeconds: > 0.5 }] }]);
    }
}

[Trait("Speed", "Slow")]
public abstract class ContainerTests(AgentRuntime runtime) : RuntimeTests(runtime)
{
    [Fact(Explicit = true)]
    public async Task The_termination_message_comes_from_its_file_or_from_the_log_of_a_failure()
    {
        Node.Start("p", """
            securityContext: {runAsUser: 1000}
            containers:
            - {name: a, script: echo why > /dev/termination-log; exit 3}
            - {name: b, script: echo done > /out/result, terminationMessagePath: /out/result}
            - {name: c, script: seq 100; exit 1, terminationMessagePolicy: FallbackToLogsOnError}
            - {name: d, script: seq 100, terminationMessagePolicy: FallbackToLogsOnError}
            - {name: e, script: seq 10000 > /dev/termination-log}
            """);
        var status = await Agent.UntilAsync("p", "Failed");
        static string Lines(int from, int to) =>
            string.Concat(Enumerable.Range(from, to - from + 1).Select(number => $"{number}\n"));
        Assert.Equal(["why\n", "done\n", Lines(21, 100), "", Lines(1, 10_000)[^(12 * 1024 / 5)..]],
            status.Items("containerStatuses").Select(one => one.Text("state", "terminated", "message")));
    }

    [Fact(Explicit = true)]
    public async Task The_containers_of_a_pod_share_IPC_and_shared_memory()
    {
        Assert.Equal("same\n", await Node.RunAsync("p", """
            initContainers: [{name: first, script: readlink /proc/self/ns/ipc > /dev/shm/ipc}]
            containers: [{script: '[ $(cat /dev/shm/ipc) = $(readlink /proc/self/ns/ipc) ] && echo same'}]
            """));
        Assert.DoesNotContain(Own("ipc"), await Node.RunAsync(
            "other", "containers: [{script: ls /dev/shm/ipc && exit 1; readlink /proc/self/ns/ipc}]"));
    }

    [Fact(Explicit = true)]
    public async Task With_hostPID_and_hostIPC_a_container_is_in_the_namespaces_of_the_host_and_leaves_no_process()
    {
        var lines = (await Node.RunAsync("p", """
            hostPID: true
            hostIPC: true
            containers: [{script: readlink /proc/self/ns/pid; readlink /proc/self/ns/ipc; setsid sleep 999 & echo $!}]
            """)).Split('\n');
        Assert.Equal([Own("pid"), Own("ipc")], lines[..2]);
        await TestAgent.UntilAsync(() => !Directory.Exists($"/proc/{lines[2]}"), () => "the background process exits");
    }

    [Fact(Explicit = true)]
    public async Task With_shareProcessNamespace_containers_see_each_other_and_not_the_host()
    {
        Assert.Equal("not init\n", await Node.RunAsync("p", """
            shareProcessNamespace: true
            containers:
            - script: |
                until [ -s /dev/shm/pid ] && kill $(cat /dev/shm/pid); do sleep 0.1; done
                [ $$$$ != 1 ] && [ $(echo /proc/[0-9]* | wc -w) -lt 15 ] && echo not init
                [ ! -e /proc/1/root/home ]
              securityContext: {capabilities: {add: [SYS_PTRACE]}}
            - {name: other, script: sleep 998 & sleep 999 & echo $! > /dev/shm/pid; wait $! || true}
            """));
    }

    [Fact(Explicit = true)]
    public async Task Any_user_may_listen_on_port_80_and_safe_sysctls_are_set()
    {
        Assert.Equal("0\t2147483647\n77\n1\n", await Node.RunAsync("p", """
            securityContext:
              runAsUser: 1000
              sysctls: [{name: net.ipv4.tcp_keepalive_time, value: "77"}, {name: kernel.shm_rmid_forced, value: "1"}]
            containers:
            - script: |
                httpd -p 80 -h /tmp || exit 1
                cd /proc/sys; cat net/ipv4/ping_group_range net/ipv4/tcp_keepalive_time kernel/shm_rmid_forced
            """));
    }

    [Fact(Explicit = true)]
    public async Task A_container_sees_its_limits_and_its_requests_set_CPU_weight_and_OOM_score()
    {
        var isV1 = ControlGroup.V1Hierarchies.Count > 0;
        var files = isV1 ? "memory/memory.limit_in_bytes cpu/cpu.cfs_quota_us cpu/cpu.shares"
            : "memory.max cpu.max cpu.weight";
        var script = $"cd /sys/fs/cgroup; echo $(cat {files} /proc/self/oom_score_adj)";
        var expected = isV1 ? "67108864 50000 256 999\n" : "67108864 50000 100000 10 999\n";
        Assert.Equal(expected, await Node.RunAsync("p", $$$"""
            containers:
            - script: {{{script}}}
              resources: {limits: {memory: 64Mi, cpu: 500m}, requests: {memory: 1Mi, cpu: 250m}}
            """));
        Assert.Equal(expected, await Node.RunAsync("pod-level", $$$"""
            resources: {limits: {memory: 64Mi, cpu: 500m}, requests: {memory: 1Mi, cpu: 250m}}
            containers:
            - script: {{{script}}}
              resources: {requests: {memory: 1Mi, cpu: 250m}}
            """));
        Assert.Equal("1000\n", await Node.RunAsync("none", "containers: [{script: cat /proc/self/oom_score_adj}]"));
    }

    [Fact(Explicit = true)]
    public async Task The_volumes_of_an_image_are_writable_in_a_read_only_root()
    {
        var data = TestImage.DirectoryEntry("data");
        data.Uid = 101;
        data.Gid = 102;
        Node.AddImage("database", RuntimeNode.Busybox(RuntimeNode.Parse("{User: web, Volumes: {/data: {}, /new: {}}}"),
            TestImage.Layer(data, TestImage.Text("data/seed", "x"))));
        Assert.Equal("saved seed /new read-only\n", await Node.RunAsync("p", """
            containers:
            - image: database
              script: touch /data/saved; echo $(ls /data) $(ls -d /new) $(touch /tmp/f 2>/dev/null || echo read-only)
              securityContext: {readOnlyRootFilesystem: true}
            """));
    }

    [Fact(Explicit = true)]
    public async Task Symlinks_of_an_image_are_followed_across_layers_and_may_dangle()
    {
        Node.AddImage("links", RuntimeNode.Busybox(new() { ["User"] = "app" },
            TestImage.Layer(TestImage.Text("etc/static/passwd", "app:x:1000:1000::/:\n"),
                TestImage.Text("etc/group", "app:x:1000:\nmore:x:2000:app\n")),
            TestImage.Layer(TestImage.Link(TarEntryType.SymbolicLink, "etc/passwd", "static/passwd"),
                TestImage.Link(TarEntryType.SymbolicLink, "etc/resolv.conf", "../run/systemd/stub-resolv.conf"),
                TestImage.Link(TarEntryType.SymbolicLink, "var/run", "../run"))));
        Assert.Equal("Groups: 1000 2000 f\n", await Node.RunAsync("p", """
            containers:
            - image: links
              script: |
                touch /var/run/app/f; test -s /etc/resolv.conf && echo $(grep Groups /proc/self/status) $(ls /run/app)
              volumeMounts: [{name: v, mountPath: /var/run/app}]
            volumes: [{name: v, emptyDir: {}}]
            """));
    }

    [Fact(Explicit = true)]
    public async Task A_failed_liveness_probe_sends_the_stop_signal_of_the_image_and_kills_after_its_own_grace_period()
    {
        Node.AddImage("abort", RuntimeNode.Busybox(new() { ["StopSignal"] = "SIGABRT" }));
        Node.Start("p", """
            terminationGracePeriodSeconds: 1000
            containers:
            - image: abort
              script: trap 'echo aborted' ABRT; touch /tmp/sick; while :; do sleep 0.1; done
              livenessProbe:
                exec: {command: [test, '!', -e, /tmp/sick]}
                periodSeconds: 1
                timeoutSeconds: 20
                failureThreshold: 1
                terminationGracePeriodSeconds: 2
            """);
        var status = await Agent.UntilAsync("p", "Failed");
        Assert.Equal((137, "aborted\n"), (TestAgent.State(status).Number("terminated", "exitCode"), Node.Log("p")));
    }

    [Fact(Explicit = true)]
    public async Task A_probe_has_the_variables_user_and_directory_of_the_spec_whatever_the_program_changed()
    {
        Node.Start("p", """
            containers:
            - script: cd /; exec env -i /sbin/su web -s /sbin/sh -c 'echo > /tmp/switched; exec /sbin/sleep 999'
              workingDir: /etc
              env: [{name: A, value: kept}]
              readinessProbe:
                exec: {command: [sh, -c, '[ -e /tmp/switched -a "$A $PWD $USER$(id -u)" = "kept /etc 0" ]']}
                periodSeconds: 1
                timeoutSeconds: 20
            """);
        await Agent.UntilAsync(
            "p", now => now.Items("containerStatuses").Any(one => one.Flag("ready") == true), "ready");
    }

    [Fact(Explicit = true)]
    public async Task A_pod_is_ready_only_when_its_readiness_gates_are_true()
    {
        Node.Start("p", "{readinessGates: [{conditionType: example.com/routed}], containers: [{script: sleep 999}]}");
        var status = await Agent.UntilAsync("p", "Running");
        Assert.Equal(("True", "False"),
            (TestAgent.Condition(status, "ContainersReady"), TestAgent.Condition(status, "Ready")));
        var conditions = (JsonArray)status["conditions"]!.DeepClone();
        conditions.Add(RuntimeNode.Parse("{type: example.com/routed, status: 'True'}"));
        Agent.Api.Patch(new(Pod.Resource, "default", "p"),
            new() { ["status"] = new JsonObject { ["conditions"] = conditions } }, "status");
        await Agent.UntilAsync("p", now => TestAgent.Condition(now, "Ready") == "True", "ready");
    }

    private static string Own(string name) => new FileInfo($"/proc/self/ns/{name}").LinkTarget!;
}
