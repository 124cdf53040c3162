using ControlPlane.Harness;

namespace ControlPlane.Conformance.Networking;

/// <summary>
/// Exposes a Deployment with kubectl and checks its endpoints and the Service environment variables of new pods.
/// </summary>
public sealed class ServiceTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task An_exposed_deployment_has_endpoints_and_is_in_the_environment_of_new_pods()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "services";
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> RunAsync(params string[] arguments) => await kubectl.OkAsync(["-n", space, .. arguments]);

        await RunAsync(
            "create", "deployment", "web", "--image=one", "--replicas=2", "--port=8080", "--", "sleep", "3600");
        Assert.Equal(
            "service/web exposed\n", await RunAsync("expose", "deployment", "web", "--port=80", "--target-port=8080"));
        Assert.Matches(@"web\s+ClusterIP\s+10\.\S+\s+<none>\s+80/TCP", await RunAsync("get", "service", "web"));
        await Eventually.BecomesAsync(
            () => RunAsync("get", "endpoints", "web", "--ignore-not-found"), shown => shown.Split(":8080").Length == 3);
        Assert.Matches(@"web-\w{5}\s+IPv4\s+8080\s+", await RunAsync("get", "endpointslices"));
        Assert.Contains("Endpoints:", await RunAsync("describe", "service", "web"));

        var address = await RunAsync("get", "service", "web", "-o", "jsonpath={.spec.clusterIP}");
        await RunAsync(
            "create", "job", "look", "--image=any", "--", "sh", "-c", "echo $WEB_SERVICE_HOST:$WEB_SERVICE_PORT");
        await RunAsync("wait", "--for=condition=complete", "job/look");
        Assert.Equal($"{address}:80\n", await RunAsync("logs", "job/look"));
        await kubectl.OkAsync("delete", "namespace", space);
    }
}
