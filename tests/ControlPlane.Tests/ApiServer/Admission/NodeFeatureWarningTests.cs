using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class NodeFeatureWarningTests
{
    private const string Images = "controlplane.dev/runtime: images", Process = "controlplane.dev/runtime: process";
    private const string Rootless = ", controlplane.dev/rootless: 'true'";
    private const string Restrictions =
        "stdin tty seccompProfile allowPrivilegeEscalation capabilities readOnlyRootFilesystem";

    [Theory]
    [InlineData(new string[0], "", "")]
    [InlineData(new[] { Images }, "", "")]
    [InlineData(new[] { Process, Images }, "", "")]
    [InlineData(new[] { Process, "old: agent" }, "", "")]
    [InlineData(new[] { "controlplane.dev/runtime: oci" }, Process, "")]
    [InlineData(new[] { Process, "controlplane.dev/simulated: 'true'" }, "", $"{Restrictions} clusterIP")]
    [InlineData(new[] { Process }, Images, "clusterIP")]
    [InlineData(new[] { Images }, Process, Restrictions)]
    [InlineData(new[] { Images + Rootless }, "", "fsGroup limits clusterIP")]
    public async Task A_usual_chart_draws_warnings_only_for_what_no_node_can_do(
        string[] nodes, string annotations, string fields)
    {
        var api = new TestApi();
        foreach (var (index, labels) in nodes.Index())
        {
            api.Create(Node.Resource, RuntimeNode.Parse($"metadata: {{name: n{index}, labels: {{ {labels} }} }}"));
        }

        var warnings = await api.WarningsOfAsync(Deployment.Resource, RuntimeNode.Parse($$"""
            metadata: {name: web}
            spec:
              selector: {matchLabels: {app: web} }
              template:
                metadata: {labels: {app: web}, annotations: { {{annotations}} } }
                spec:
                  automountServiceAccountToken: false
                  securityContext: {fsGroup: 7, sysctls: [], seccompProfile: {type: RuntimeDefault} }
                  containers:
                  - name: web
                    image: web
                    stdin: true
                    tty: true
                    resources: {limits: {memory: 1Gi} }
                    securityContext:
                      allowPrivilegeEscalation: false
                      capabilities: {drop: [ALL]}
                      privileged: false
                      readOnlyRootFilesystem: true
                      seLinuxOptions: {}
            """));
        warnings.AddRange(await api.WarningsOfAsync(
            Service.Resource, RuntimeNode.Parse("{metadata: {name: web}, spec: {ports: [{port: 80}]}}")));
        Assert.Equal(fields.Split(' ', StringSplitOptions.RemoveEmptyEntries).Order(),
            warnings.Select(warning => warning.Split(':')[0].Split('.')[^1]).Order());
    }
}
