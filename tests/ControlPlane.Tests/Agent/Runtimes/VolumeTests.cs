using ControlPlane.Agent;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Agent.Runtimes;

[Collection(ImageSupport.OneAtATime)]
public sealed class BuiltInVolumeTests() : VolumeTests(AgentRuntime.Images);

[Collection(ImageSupport.OneAtATime)]
[Trait("Suite", "Long")]
[Trait("Part", "runtimes")]
public sealed class ContainerdVolumeTests() : VolumeTests(AgentRuntime.Oci);

[Trait("Speed", "Slow")]
public abstract class VolumeTests(AgentRuntime runtime) : RuntimeTests(runtime)
{
    [Fact(Explicit = true)]
    public async Task Projected_volumes_follow_their_sources_and_a_subPath_keeps_its_content()
    {
        Node.Create(ConfigMap.Resource, "settings", "data: {k: one, old: x}");
        Node.Create(Secret.Resource, "login", "stringData: {password: first}");
        Node.Start("p", """
            restartPolicy: Always
            containers:
            - script: |
                while [ ! -e /signal/stop ]; do
                  echo $(ls /m) $(cat /m/k) $(cat /s/password) $(cat /p/a/k) $(cat /d/labels) $(ls /o) $(cat /k)
                  sleep 0.1
                done
                rm /signal/stop
              volumeMounts:
              - {name: m, mountPath: /m}
              - {name: m, mountPath: /k, subPath: k}
              - {name: s, mountPath: /s}
              - {name: p, mountPath: /p}
              - {name: d, mountPath: /d}
              - {name: o, mountPath: /o}
              - {name: signal, mountPath: /signal}
            volumes:
            - {name: m, configMap: {name: settings}}
            - {name: s, secret: {secretName: login}}
            - {name: p, projected: {sources: [{configMap: {name: settings, items: [{key: k, path: a/k}]}}]}}
            - {name: d, downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}}
            - {name: o, configMap: {name: late, optional: true}}
            - {name: signal, emptyDir: {}}
            """);
        await Node.UntilLogAsync("p", "k old one first one one\n");

        Node.Patch(ConfigMap.Resource, "settings", "data: {k: two, old: null}");
        Node.Patch(Secret.Resource, "login", "stringData: {password: second}");
        Node.Patch(Pod.Resource, "p", "metadata: {labels: {tier: web}}");
        Node.Create(ConfigMap.Resource, "late", "data: {arrived: x}");
        await Node.UntilLogAsync("p", "\nk two second two tier=\"web\" arrived one\n");

        Agent.Api.Delete(new(ConfigMap.Resource, "default", "settings"));
        await Node.UntilEventAsync("FailedMount", "configmap \"settings\" not found");
        await File.WriteAllTextAsync($"{Node.DirectoryOf("p")}/volumes/signal/stop", "");
        await Node.UntilLogAsync("p", "k two second two tier=\"web\" arrived two\n", attempt: 1);
    }

    [Fact(Explicit = true)]
    public async Task A_restart_during_an_outage_keeps_the_updated_content_in_each_pod()
    {
        string[] pods = ["a", "b"];
        Node.Create(ConfigMap.Resource, "settings", "data: {k: one}");
        foreach (var pod in pods)
        {
            Node.Start(pod, """
                restartPolicy: Always
                containers:
                - script: until rm /v/stop 2>/dev/null; do echo $(cat /m/k); sleep 0.1; done
                  imagePullPolicy: IfNotPresent
                  volumeMounts: [{name: m, mountPath: /m}, {name: v, mountPath: /v}]
                volumes: [{name: m, configMap: {name: settings}}, {name: v, emptyDir: {}}]
                """);
        }

        foreach (var pod in pods) await Node.UntilLogAsync(pod, "one");
        Node.Patch(ConfigMap.Resource, "settings", "data: {k: two}");
        foreach (var pod in pods) await Node.UntilLogAsync(pod, "two");

        Agent.Api.IsUnavailable = true;
        try
        {
            foreach (var pod in pods) await File.WriteAllTextAsync($"{Node.DirectoryOf(pod)}/volumes/v/stop", "");
            foreach (var pod in pods) await Node.UntilLogAsync(pod, "\n", attempt: 1);
            Assert.All(pods, pod => Assert.StartsWith("two", Node.Log(pod, attempt: 1)));
        }
        finally
        {
            Agent.Api.IsUnavailable = false;
        }
    }

    [Fact(Explicit = true)]
    public async Task Mounts_nest_and_files_have_the_modes_that_the_pod_asks_for()
    {
        Node.Create(ConfigMap.Resource, "settings", "data: {k: one}");
        Node.Create(Secret.Resource, "tls", "stringData: {key: secret}");
        const string expected = "one secret secret one ..data/k\n440 7\n640\n444\ndefault\nread-only\n";
        Assert.Equal(expected, await Node.RunAsync("p", """
            securityContext: {runAsUser: 101, fsGroup: 7}
            containers:
            - script: |
                echo $(cat /x/k) $(cat /x/tls/key) $(cat /x/deep/file) $(cat /x/tls/own/k) $(readlink /x/k)
                stat -Lc '%a %g' /x/tls/key; stat -Lc %a /x/tls/own/k /x/k
                echo $(cat /var/run/secrets/kubernetes.io/serviceaccount/*)
                touch /x/new 2>/dev/null || echo read-only
              volumeMounts:
              - {name: tls, mountPath: /x/tls/}
              - {name: config, mountPath: /x}
              - {name: tls, mountPath: /x/deep/file, subPath: key}
              - {name: items, mountPath: /x/tls/own}
              - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount}
            volumes:
            - {name: config, configMap: {name: settings, defaultMode: 292}}
            - {name: tls, secret: {secretName: tls, defaultMode: 256}}
            - {name: items, configMap: {name: settings, items: [{key: k, path: k, mode: 384}]}}
            - name: token
              projected:
                sources:
                - serviceAccountToken: {path: token}
                - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
            """));
    }

    [Fact(Explicit = true)]
    public async Task A_subPathExpr_is_expanded_from_env_and_cannot_leave_its_volume()
    {
        static string Spec(string value) => $$$"""
            containers:
            - script: touch /part/f; find /all -type f
              env: [{name: P, value: "{{{value}}}"}]
              volumeMounts: [{name: v, mountPath: /all}, {name: v, mountPath: /part, subPathExpr: $(P)/logs}]
            volumes: [{name: v, emptyDir: {}}]
            """;
        Node.Start("outside", Spec(".."));
        Node.Start("empty", Spec(""));
        Assert.Equal("/all/web/logs/f\n", await Node.RunAsync("p", Spec("web")));
        await Node.UntilEventAsync("Failed", "subPath \"../logs\" must be relative");
        await Node.UntilEventAsync("Failed", "missing value for P");
    }

    [Fact(Explicit = true)]
    public async Task A_hostPath_is_created_or_awaited_according_to_its_type()
    {
        Node.Start("p", $$$"""
            containers:
            - script: stat -c %F /a /b /c /d
              volumeMounts:
              - {name: a, mountPath: /a}
              - {name: b, mountPath: /b}
              - {name: c, mountPath: /c}
              - {name: d, mountPath: /d}
            volumes:
            - {name: a, hostPath: {path: {{{Agent.Shared}}}/new/directory}}
            - {name: b, hostPath: {path: {{{Agent.Shared}}}/file, type: FileOrCreate}}
            - {name: c, hostPath: {path: /dev/null, type: CharDevice}}
            - {name: d, hostPath: {path: {{{Agent.Shared}}}/late, type: Directory}}
            """);
        await Node.UntilEventAsync("FailedMount", $"type check failed: {Agent.Shared}/late is not a directory");
        Directory.CreateDirectory($"{Agent.Shared}/late");
        await Node.UntilLogAsync("p", "directory\nregular empty file\ncharacter special file\ndirectory\n");
    }

    [Fact(Explicit = true)]
    public async Task Mounts_propagate_according_to_mountPropagation_and_their_files_outlive_the_pod()
    {
        await File.WriteAllTextAsync($"{Agent.Shared}/kept", "");
        Node.Start("p", $$$"""
            containers:
            - script: touch /none/ready; until [ -e /slave/m/kept ]; do sleep 0.1; done; echo seen $(ls /none/m) end
              volumeMounts:
              - {name: v, mountPath: /slave, mountPropagation: HostToContainer}
              - {name: v, mountPath: /none}
            - name: mounter
              script: until [ -e /v/ready ]; do sleep 0.1; done; mkdir /v/m; mount --bind /host /v/m; sleep 1000
              securityContext: {privileged: true}
              volumeMounts: [{name: v, mountPath: /v, mountPropagation: Bidirectional}, {name: h, mountPath: /host}]
            volumes: [{name: v, emptyDir: {}}, {name: h, hostPath: {path: {{{Agent.Shared}}} }}]
            """);
        await Node.UntilLogAsync("p", "seen end\n");
        Assert.True(MountTable.IsMountPoint($"{Node.DirectoryOf("p")}/volumes/v/m"));
        await Node.DeleteAsync("p");
        Assert.True(File.Exists($"{Agent.Shared}/kept"));
    }

    [Fact(Explicit = true)]
    public async Task A_pod_that_exceeds_a_storage_limit_is_evicted()
    {
        static string Spec(string script, string sizeLimit, string limit) => $$$"""
            restartPolicy: Always
            containers:
            - script: {{{script}}}; sleep 1000
              resources: {limits: {ephemeral-storage: {{{limit}}} }}
              volumeMounts: [{name: v, mountPath: /v}]
            volumes: [{name: v, emptyDir: {sizeLimit: {{{sizeLimit}}} }}]
            """;
        Node.Start("within", Spec("truncate -s 1G /v/sparse; head -c 100000 /dev/zero > /f", "1Mi", "1Mi"));
        await Agent.UntilAsync("within", "Running");
        Node.Start("volume", Spec("head -c 3000000 /dev/zero > /v/f", "1Mi", "1Gi"));
        Node.Start("layer", Spec("head -c 3000000 /dev/zero > /f", "1Gi", "1Mi"));
        Node.Start("total", Spec("head -c 3000000 /dev/zero > /v/f", "1Gi", "1Mi"));
        foreach (var (pod, message) in ((string, string)[])
        [
            ("volume", "Usage of EmptyDir volume \"v\" exceeds the limit \"1Mi\". "),
            ("layer", "Container main exceeded its local ephemeral storage limit \"1Mi\". "),
            ("total", "Pod ephemeral local storage usage exceeds the total limit of containers 1Mi. "),
        ])
        {
            var status = await Agent.UntilAsync(pod, "Failed");
            Assert.Equal(("Evicted", message), (status.Text("reason"), status.Text("message")));
        }

        Assert.Equal("Running", Agent.Pod("within").Text("status", "phase"));
    }
}
