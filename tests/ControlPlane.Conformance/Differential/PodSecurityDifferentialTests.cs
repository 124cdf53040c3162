using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;

namespace ControlPlane.Conformance.Differential;

/// <summary>Compares which checks of the Pod Security Standards random pods fail on both servers.</summary>
[Collection(nameof(SharedServers))]
public sealed partial class PodSecurityDifferentialTests(SharedServers shared)
{
    private const string Compliant = """
        {apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {
          securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}},
          initContainers: [{name: i, image: i,
            securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}],
          containers: [{name: c, image: i,
            securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]}}
        """;

    private static readonly string[] Contexts =
    [
        "runAsNonRoot: false", "runAsNonRoot: null", "runAsNonRoot: true", "runAsUser: 0", "runAsUser: 7",
        "seccompProfile: null", "seccompProfile: {type: Unconfined}", "seccompProfile: {type: RuntimeDefault}",
        "appArmorProfile: {type: Unconfined}", "appArmorProfile: {type: RuntimeDefault}", "seLinuxOptions: {user: u}",
        "seLinuxOptions: {type: spc_t}", "seLinuxOptions: {type: container_engine_t}", "seLinuxOptions: {level: s0}",
    ];

    private static readonly string[] PodChanges =
    [
        .. Contexts.Select(field => $"securityContext: {{{field}}}"),
        "hostNetwork: true", "hostPID: true", "hostIPC: true", "volumes: [{name: h, hostPath: {path: /}}]",
        "volumes: [{name: n, nfs: {server: s, path: /}}]", "volumes: [{name: e, emptyDir: {}}]",
        "securityContext: {sysctls: [{name: kernel.msgmax, value: '1'}]}",
        "securityContext: {sysctls: [{name: net.ipv4.tcp_fin_timeout, value: '1'}]}",
    ];

    private static readonly string[] ContainerChanges =
    [
        .. Contexts.Select(field => $"securityContext: {{{field}}}"),
        "securityContext: null", "securityContext: {privileged: true, allowPrivilegeEscalation: null}",
        "securityContext: {allowPrivilegeEscalation: true}", "securityContext: {capabilities: {drop: [NET_RAW]}}",
        "securityContext: {capabilities: {add: [SYS_TIME]}}", "securityContext: {capabilities: {add: [CHOWN]}}",
        "securityContext: {capabilities: {add: [NET_BIND_SERVICE]}}", "ports: [{containerPort: 80, hostPort: 80}]",
        "ports: [{containerPort: 81}]", "livenessProbe: {tcpSocket: {host: h, port: 80}}",
        "lifecycle: {preStop: {httpGet: {host: h, port: 80}}}",
    ];

    private static readonly string[] Policies =
        ["baseline latest", "restricted latest", "baseline v1.28", "restricted v1.21"];

    [SlowFact]
    public async Task Random_pods_fail_the_same_checks()
    {
        var servers = shared.Pair;
        await servers.StartAsync();
        var rejected = 0;
        foreach (var (index, policy) in Policies.Select(policy => policy.Split(' ')).Index())
        {
            var path = $"/api/v1/namespaces/security-{index}";
            await servers.SendAsync(HttpMethod.Post, "/api/v1/namespaces", Seeds.Parse($$"""
                {apiVersion: v1, kind: Namespace, metadata: {name: security-{{index}}, labels: {
                  pod-security.kubernetes.io/enforce: {{policy[0]}},
                  pod-security.kubernetes.io/enforce-version: {{policy[1]}} } } }
                """));
            await servers.SendAsync(HttpMethod.Post, $"{path}/serviceaccounts",
                Seeds.Parse("{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}"));
            for (var seed = 0; seed < 150; seed++)
            {
                var pod = RandomPod(new Random(seed));
                var (real, ours) = await servers.SendAsync(HttpMethod.Post, $"{path}/pods?dryRun=All", pod);
                Assert.True(ReasonsOf(real) == ReasonsOf(ours), $"{pod.ToJsonString()}\nreal: {real}\nours: {ours}");
                if (real.Code == 403) rejected++;
            }
        }

        Assert.InRange(rejected, 200, 500);
    }

    private static JsonObject RandomPod(Random random)
    {
        var pod = Seeds.Parse(Compliant);
        for (var count = random.Next(1, 5); count > 0; count--)
        {
            var container = ContainerChanges[random.Next(ContainerChanges.Length)];
            var change = random.Next(5) switch
            {
                0 or 1 => PodChanges[random.Next(PodChanges.Length)],
                2 when container.StartsWith("securityContext") => $"initContainers: [{{name: i, {container}}}]",
                _ => $"containers: [{{name: c, {container}}}]",
            };
            pod = Patch.Apply(PatchKind.StrategicMerge, pod, Seeds.Parse($"{{spec: {{{change}}}}}"), Pod.Resource);
        }

        return pod;
    }

    // The details in parentheses are worded differently.
    private static string ReasonsOf(Response response) =>
        response.Code == 403 ? Details().Replace(response.Body.Text("message"), "") : $"{response.Code}";

    [GeneratedRegex(@" \([^)]*\)|(?<=AppArmor profile)s")]
    private static partial Regex Details();
}
