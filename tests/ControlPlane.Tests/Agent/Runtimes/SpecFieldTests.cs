using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.RuntimeClasses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Wire;
using ControlPlane.Harness.Images;
using ControlPlane.Tests.Agent.Streams;

namespace ControlPlane.Tests.Agent.Runtimes;

[Collection(ImageSupport.OneAtATime)]
public sealed class BuiltInSpecFieldTests() : SpecFieldTests(AgentRuntime.Images);

[Collection(ImageSupport.OneAtATime)]
[Trait("Suite", "Long")]
[Trait("Part", "runtimes")]
public sealed class ContainerdSpecFieldTests() : SpecFieldTests(AgentRuntime.Oci);

/// <summary>Tests how ordinary pod spec fields appear inside a container.</summary>
[Trait("Speed", "Slow")]
public abstract class SpecFieldTests(AgentRuntime runtime) : RuntimeTests(runtime)
{
    [Fact(Explicit = true)]
    public async Task Variables_and_files_come_from_all_their_sources()
    {
        Node.Create(ConfigMap.Resource, "map", "data: {K: m}");
        Node.Create(Secret.Resource, "secret", "stringData: {K: s}");
        Node.Create(Service.Resource, "db", "spec: {ports: [{port: 5432}]}");
        const string variables = "argument /tmp v m s m s 64 robot end\n";
        Assert.Equal(variables + "640 s 400 64 440 p 604 s 444 m\n", await Node.RunAsync("p", """
            enableServiceLinks: false
            serviceAccount: robot
            containers:
            - command: [sh, -c]
              args:
              - |
                echo $0 $PWD $A $B $C $MAP_K $K $LIMIT $ACCOUNT $NO1 $NO2 $DB_SERVICE_HOST end
                echo $(for f in /s/f /d/limit /d/name /p/s /p/m; do stat -Lc %a $f; cat $f; echo; done)
                ! touch /read-only/f 2>/dev/null && grep -q ' /memory tmpfs' /proc/mounts
              - argument
              workingDir: /tmp
              resources: {limits: {memory: 64Mi}}
              envFrom:
              - {prefix: MAP_, configMapRef: {name: map}}
              - secretRef: {name: secret}
              - configMapRef: {name: absent, optional: true}
              - secretRef: {name: absent, optional: true}
              env:
              - {name: A, value: v}
              - {name: B, valueFrom: {configMapKeyRef: {name: map, key: K}}}
              - {name: C, valueFrom: {secretKeyRef: {name: secret, key: K}}}
              - {name: NO1, valueFrom: {configMapKeyRef: {name: map, key: absent, optional: true}}}
              - {name: NO2, valueFrom: {secretKeyRef: {name: absent, key: K, optional: true}}}
              - {name: LIMIT, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}
              - {name: ACCOUNT, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: spec.serviceAccountName}}}
              volumeMounts:
              - {name: s, mountPath: /s}
              - {name: d, mountPath: /d}
              - {name: p, mountPath: /p}
              - {name: e, mountPath: /read-only, readOnly: true}
              - {name: e, mountPath: /memory}
            volumes:
            - {name: e, emptyDir: {medium: Memory}}
            - name: s
              secret:
                {secretName: secret, optional: true, items: [{key: K, path: f, mode: 416}, {key: absent, path: g}]}
            - name: d
              downwardAPI:
                defaultMode: 256
                items:
                - {path: limit, resourceFieldRef: {containerName: main, resource: limits.memory, divisor: 1Mi}}
                - {path: name, mode: 288, fieldRef: {fieldPath: metadata.name}}
            - name: p
              projected:
                defaultMode: 292
                sources:
                - secret: {name: secret, items: [{key: K, path: s, mode: 388}]}
                - secret: {name: absent, optional: true}
                - configMap: {name: absent, optional: true}
                - configMap: {name: map, items: [{key: K, path: m}]}
            """));
    }

    [Fact(Explicit = true)]
    public async Task Host_name_hosts_file_and_resolver_are_those_of_the_spec() => Assert.Equal(
        "db.data.default.svc.cluster.local 192.0.2.7 old nameserver 192.0.2.53 options ndots:2 search example.test\n",
        await Node.RunAsync("p", """
            hostname: db
            subdomain: data
            setHostnameAsFQDN: true
            hostAliases: [{ip: 192.0.2.7, hostnames: [old]}]
            dnsPolicy: None
            dnsConfig: {nameservers: [192.0.2.53], searches: [example.test], options: [{name: ndots, value: "2"}]}
            containers: [{script: echo $(hostname) $(grep old /etc/hosts) $(sort /etc/resolv.conf)}]
            """));

    [Fact(Explicit = true)]
    public async Task User_groups_and_privileges_are_those_of_the_security_contexts() => Assert.Equal(
        "5 6 7 CapBnd: 0000000000001000 NoNewPrivs: 1 Seccomp: 2\n8 9 7 Seccomp: 0\n",
        await Node.RunAsync("p", """
            securityContext:
              {runAsUser: 5, runAsGroup: 6, runAsNonRoot: true, supplementalGroups: [7],
               seccompProfile: {type: RuntimeDefault}}
            initContainers:
            - name: first
              script: echo $(id -u) $(id -G) $(grep -E '^(CapBnd|NoNewPrivs|Seccomp):' /proc/self/status) > /dev/shm/f
              securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL], add: [NET_ADMIN]}}
            containers:
            - script: cat /dev/shm/f; echo $(id -u) $(id -G) $(grep ^Seccomp. /proc/self/status | head -1)
              securityContext: {runAsUser: 8, runAsGroup: 9, seccompProfile: {type: Unconfined}}
            """));

    [Fact(Explicit = true)]
    public async Task Probes_and_hooks_use_the_handlers_and_ports_of_the_spec()
    {
        Node.Start("p", """
            terminationGracePeriodSeconds: 100
            initContainers:
            - name: sidecar
              restartPolicy: Always
              script: echo up > /tmp/ok; trap exit TERM; httpd -f -vv -p 8080 -h /tmp & wait
              ports: [{name: web, containerPort: 8080, protocol: TCP}]
              startupProbe: {tcpSocket: {port: web}, initialDelaySeconds: 1, periodSeconds: 1, failureThreshold: 99}
            containers:
            - script: trap 'echo stopped; exit' TERM; sleep 999 & wait
              lifecycle:
                postStart: {httpGet: {port: 8080, path: /ok, scheme: HTTP}}
                preStop: {sleep: {seconds: 1}}
              readinessProbe: {httpGet: {port: 8080, path: /ok}, periodSeconds: 1, timeoutSeconds: 20}
            - name: elsewhere
              script: trap exit TERM; sleep 999 & wait
              readinessProbe: {tcpSocket: {host: 127.0.0.1, port: 8080}, periodSeconds: 1}
            """.Replace("{host: 127.0.0.1, port: 8080}", $"{{host: 127.0.0.1, port: {Node.RegistryPort}}}"));
        var status = await Agent.UntilAsync(
            "p", now => now.Has("containerStatuses") && TestAgent.Condition(now, "Ready") == "True", "ready");
        DateTimeOffset StartOf(string list) =>
            status.Items(list).First().TryGetTime(out var time, "state", "running", "startedAt") ? time : default;
        Assert.True(StartOf("containerStatuses") - StartOf("initContainerStatuses") >= TimeSpan.FromSeconds(1));

        var log = $"{Node.DirectoryOf("p")}/logs/main/0.log";
        var clock = System.Diagnostics.Stopwatch.StartNew();
        await using var file = new FileStream(log, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        Agent.Api.DeletePod("p", 100);
        await TestAgent.UntilAsync(() => file.Length > 0, () => "the container is stopped");
        Assert.True(clock.Elapsed >= TimeSpan.FromSeconds(0.9));
    }

    [Fact(Explicit = true)]
    public async Task An_https_probe_fails_on_a_plain_server_and_a_slow_probe_times_out()
    {
        Node.Start("p", $$$"""
            containers:
            - name: plain
              script: sleep 999
              livenessProbe:
                httpGet:
                  {scheme: HTTPS, host: 127.0.0.1, port: {{{Node.RegistryPort}}}, path: /v2/test/pause/manifests/1}
                failureThreshold: 1
            - name: slow
              script: sleep 999
              livenessProbe: {exec: {command: [sleep, "5"]}, timeoutSeconds: 1, failureThreshold: 1}
            """);
        await Node.UntilEventAsync("Unhealthy", "plain failed its liveness probe");
        await Node.UntilEventAsync("Unhealthy", "slow failed its liveness probe");
    }

    [Fact(Explicit = true)]
    public async Task A_claim_gets_its_fsGroup_according_to_fsGroupChangePolicy_and_may_be_read_only()
    {
        Agent.Api.Create(PersistentVolume.Resource, RuntimeNode.Parse("""
            metadata: {name: pv}
            spec:
              accessModes: [ReadWriteOnce]
              capacity: {storage: 1Gi}
              csi: {driver: controlplane.dev/local, volumeHandle: pv, volumeAttributes: {node: n1}}
            """));
        Node.Create(PersistentVolumeClaim.Resource, "data",
            "spec: {volumeName: pv, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}");
        Node.Patch(PersistentVolumeClaim.Resource, "data", "status: {phase: Bound}", "status");
        Agent.Api.Create(RuntimeClassAdmission.Resource, RuntimeNode.Parse("metadata: {name: runc}\nhandler: runc"));
        Task<string> RunAsync(string pod, string policy, string readOnly, string script) => Node.RunAsync(pod, $$$"""
            runtimeClassName: runc
            securityContext: {fsGroup: 7, fsGroupChangePolicy: {{{policy}}} }
            containers: [{script: "{{{script}}}", volumeMounts: [{name: v, mountPath: /v}]}]
            volumes: [{name: v, persistentVolumeClaim: {claimName: data, readOnly: {{{readOnly}}} }}]
            """);
        await RunAsync("first", "OnRootMismatch", "false", "touch /v/f; chgrp 0 /v/f");
        Assert.Equal("0\n", await RunAsync("second", "OnRootMismatch", "false", "stat -c %g /v/f"));
        Assert.Equal("7\n", await RunAsync("third", "Always", "true", "stat -c %g /v/f; ! touch /v/g 2>/dev/null"));
    }

    [Fact(Explicit = true)]
    public async Task The_imagePullPolicy_Never_does_not_pull()
    {
        Node.AddImage("remote", RuntimeNode.Busybox(new() { ["User"] = "1" }));
        Node.Start("p", "containers: [{image: remote, imagePullPolicy: Never, script: 'true'}]");
        await Agent.UntilAsync(
            "p", status => TestAgent.State(status).Text("waiting", "reason") == "ErrImageNeverPull", "no pull");
    }

    [Fact(Explicit = true)]
    public async Task A_client_attaches_to_stdin_and_an_ephemeral_container_sees_its_target()
    {
        Node.Start("p", """
            containers:
            - {script: cat; echo closed, stdin: true, stdinOnce: true}
            - {name: terminal, script: test -t 0 && echo tty; exec sleep 999, stdin: true, tty: true}
            """);
        await Node.UntilLogAsync("p", "tty", container: "terminal");
        var pod = Agent.Pod("p")!;
        var debug = RuntimeNode.Parse("{name: debug, targetContainerName: terminal, command: [cat, /proc/1/cmdline]}");
        debug["image"] = pod.Items("spec", "containers").First().Text("image");
        Agent.Api.Patch(new(Pod.Resource, "default", "p"),
            new() { ["spec"] = new JsonObject { ["ephemeralContainers"] = new JsonArray(debug) } },
            "ephemeralcontainers");
        await Node.UntilLogAsync("p", "sleep\0999", container: "debug");

        using var stream = await Node.Streams.NextAsync();
        await FakeStreams.ReceiveAsync(stream);
        var (session, rejection) = await Node.Streams.OpenSessionAsync(stream, new()
        {
            Namespace = "default",
            Pod = "p",
            PodUid = pod.Text("metadata", "uid"),
            Container = "main",
            HasInput = true,
        });
        Assert.Null(rejection);
        using (session)
        {
            await FakeStreams.SendAsync(session, PodSession.Input, "typed\n");
            await Node.UntilLogAsync("p", "typed\n");
            await FakeStreams.SendAsync(session, PodSession.End, "\0");
            await Node.UntilLogAsync("p", "closed\n");
        }
    }
}
