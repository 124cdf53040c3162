using System.Text.Json;
using ControlPlane.Agent.Networking.Policies;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer.Writes;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Runtimes;

public sealed class StartRequirementTests
{
    private const string Mount = "volumeMounts: [{name: v, mountPath: /v}]";
    private const string Local = "{type: Localhost, localhostProfile: a}";

    // By the requirement's setting: the fields of the pod's spec, and those of its container.
    private static readonly Dictionary<string, (string Spec, string Container)> Samples = new()
    {
        ["hostUsers: false"] = ("hostUsers: false", ""),
        ["resourceClaims"] = ("resourceClaims: [{name: a, resourceClaimName: a}]", ""),
        ["appArmorProfile.type: Localhost"] = ($"securityContext: {{appArmorProfile: {Local}}}", ""),
        ["seccompProfile.type: Localhost"] = ("", $"securityContext: {{seccompProfile: {Local}}}"),
        ["recursiveReadOnly: Enabled"] = ("volumes: [{name: v, emptyDir: {}}]",
            "volumeMounts: [{name: v, mountPath: /v, readOnly: true, recursiveReadOnly: Enabled}]"),
        ["fileKeyRef"] = ("volumes: [{name: v, emptyDir: {}}]",
            "env: [{name: A, valueFrom: {fileKeyRef: {volumeName: v, path: a, key: A}}}]"),
        ["clusterTrustBundle"] =
            ("volumes: [{name: v, projected: {sources: [{clusterTrustBundle: {name: a, path: a}}]}}]", Mount),
        ["podCertificate"] = ("volumes: [{name: v, projected: {sources: [{podCertificate: "
            + "{signerName: a.test/b, keyType: ED25519, credentialBundlePath: a}}]}}]", Mount),
    };

    public static TheoryData<string> Settings => [.. PodRequirements.All.Select(one => one.Setting)];

    [Theory]
    [MemberData(nameof(Settings))]
    public async Task A_requirement_is_announced_at_the_write_and_keeps_the_pod_pending(string setting)
    {
        var (spec, container) = Samples[setting];
        var only = $"{{name: main, image: a, command: [sh, -c, 'exit 0'], {container}}}";
        var document = TestPipeline.Parse($"metadata: {{name: a}}, spec: {{containers: [{only}], {spec}}}");
        List<string> warnings = [];
        KindTable.RulesOf(Pod.Resource).Warn(document, warnings);
        Assert.Contains(PodRequirement.Consequence, Assert.Single(warnings));

        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", document.Object("spec")!.DeepClone().AsObject());
        var status = await agent.UntilAsync("a",
            one => one.Items("containerStatuses").Any(main =>
                main.Text("state", "waiting", "reason") == "CreateContainerConfigError"), "rejected");
        Assert.Equal("Pending", status.Text("phase"));
        Assert.StartsWith($"{setting} cannot be honored: ", State(status).Text("waiting", "message"));
    }

    [Theory]
    [InlineData("shop", "web", true)]
    [InlineData("shop", "other", false)]
    [InlineData("other", "web", false)]
    public void A_node_that_cannot_enforce_policies_starts_no_pod_that_one_selects(
        string @namespace, string app, bool isRejected)
    {
        using var scratch = new Scratch();
        var data = scratch.DirectoryPath;
        var enforcer = new PolicyEnforcer(data, "n", new NodeBudgets(new(data)), () => null, TimeProvider.System);
        var policy = TestPipeline.Parse(
            "metadata: {name: only, namespace: shop}, spec: {podSelector: {matchLabels: {app: web}}}");
        enforcer.Set(new([policy.Deserialize(NetworkPolicyView.TypeInfo)!], [], []));
        var pod = TestPipeline.Parse($"metadata: {{namespace: {@namespace}, labels: {{app: {app}}}}}");

        var error = Record.Exception(() => enforcer.RequireUnselected(pod.Deserialize(Pod.TypeInfo)!, "no root"));

        Assert.Equal(isRejected, error is ConfigurationMissingException);
        Assert.Equal(isRejected, error?.Message.Contains("NetworkPolicy only") ?? false);
    }
}
