using ControlPlane.Agent;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Agent.Runtimes;

/// <summary>Compares everything that a process can observe under the built-in runtime and under containerd.</summary>
[Collection(ImageSupport.OneAtATime)]
[Trait("Speed", "Slow")]
[Trait("Suite", "Long")]
[Trait("Part", "runtimes")]
public sealed class RuntimeComparisonTests
{
    // Prints one fact per line. Omits addresses, sizes, times and host paths.
    private const string Script = """
        stat -c 'file %n %F %a %u:%g' /* /dev/* /etc/* /config/k /config/..data /data/ /scratch/
        awk '{ split($6, o, ","); print "mount", $5, o[1] }' /proc/self/mountinfo
        env | sed 's/^/env /'
        grep -E '^(Uid|Gid|Groups|Umask|SigBlk|Cap...|NoNewPrivs|Seccomp):' /proc/self/status | tr -s '\t ' ' '
        grep SigIgn /proc/1/status | tr -s '\t' ' '
        tail +2 /proc/self/limits | tr -s ' '
        echo host $(hostname) pid $$$$ directory $PWD oom $(cat /proc/self/oom_score_adj)
        ls /proc/self/fd | sed 's/^/descriptor /'
        stat -Lc 'stream %n %F' /proc/self/fd/0 /proc/self/fd/1 /proc/self/fd/2
        sed 's/^/resolver /' /etc/resolv.conf
        grep -v 10.244 /etc/hosts | sed 's/^/hosts /'
        cd /sys/fs/cgroup; grep -s . memory/memory.limit_in_bytes cpu/cpu.shares cpu/cpu.cfs_* memory.max cpu.max
        true
        """;

    [Fact(Explicit = true)]
    public async Task A_program_sees_the_same_under_both_runtimes_except_for_the_documented_differences()
    {
        if (RuntimeNode.Missing(AgentRuntime.Oci) is { } missing) Assert.Skip(missing);
        var ours = await ObserveAsync(AgentRuntime.Images);
        var theirs = await ObserveAsync(AgentRuntime.Oci);
        Assert.True(ours.Intersect(theirs).Count() > 100, string.Join('\n', ours));

        // The first column of the table in the docs lists the prefixes of the lines that may differ.
        var documented = Repository.Read("docs/operations/containerd.md").Split("## Differences")[1].Split('\n')
            .Where(line => line.StartsWith("| `")).SelectMany(line => line.Split('|')[1].Split('`').Where(
                (_, index) => index % 2 == 1)).ToList();
        var unexpected = ours.Except(theirs).Select(line => (Runtime: "built-in", Line: line))
            .Concat(theirs.Except(ours).Select(line => (Runtime: "containerd", Line: line)))
            .Where(fact => !documented.Exists(start => fact.Line.Split(' ', 2)[1].StartsWith(start))).ToList();
        Assert.True(unexpected.Count == 0, string.Join('\n', unexpected));
    }

    private static async Task<List<string>> ObserveAsync(AgentRuntime runtime)
    {
        await using var node = await RuntimeNode.StartAsync(runtime);
        node.Create(ConfigMap.Resource, "config", "data: {k: v}");
        node.AddImage("app", RuntimeNode.Busybox(
            RuntimeNode.Parse("{Env: [PATH=/sbin, FROM=image], WorkingDir: /srv/app, Volumes: {/data: {}}}")));
        var facts = new List<string>();
        foreach (var (name, security) in ((string, string)[])
        [
            ("root", "{}"),
            ("hardened", "{runAsUser: 101, readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, "
                + "capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}"),
        ])
        {
            var log = await node.RunAsync(name, $$$"""
                securityContext: {fsGroup: 7}
                containers:
                - image: app
                  script: {{{System.Text.Json.JsonSerializer.Serialize(Script)}}}
                  securityContext: {{{security}}}
                  resources: {limits: {memory: 64Mi, cpu: 500m}, requests: {memory: 1Mi}}
                  volumeMounts: [{name: config, mountPath: /config}, {name: scratch, mountPath: /scratch}]
                volumes: [{name: config, configMap: {name: config}}, {name: scratch, emptyDir: {}}]
                """);
            facts.AddRange(log.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => $"{name} {line}"));
        }

        return facts;
    }
}
