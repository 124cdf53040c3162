using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Health.Objects;

/// <summary>Tests that the rules' work, measured as allocated bytes, follows the number of objects.</summary>
public sealed class RuleCostTests
{
    private const string Ready = "status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}";

    private static readonly DateTimeOffset Now = new(2026, 1, 1, 0, 1, 0, TimeSpan.Zero);

    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [InlineData("stopped apps")]
    [InlineData("services that select every pod")]
    [InlineData("services that select no pod")]
    [InlineData("failed certificates")]
    [InlineData("databases that are down")]
    [InlineData("unbound claims")]
    public void Four_times_the_objects_cost_about_four_times_as_much(string shape)
    {
        var small = BytesFor(shape, 125);
        Assert.InRange(BytesFor(shape, 500), small, 6 * small);
    }

    [Fact]
    public void The_size_of_a_stopped_app_adds_no_cost()
    {
        var padding = $"annotations: {{a: {new string('a', 20_000)}}}";
        Assert.InRange(BytesFor("stopped apps", 50, padding), 0, 2 * BytesFor("stopped apps", 50));
    }

    private static long BytesFor(string shape, int count, string metadata = "labels: {}")
    {
        GivenItems items = [];
        for (var i = 0; i < count; i++) Add(items, shape, $"a{i}", metadata);

        // The first snapshot fills the caches of the typed views.
        _ = new ClusterSnapshot(items, Now);
        var before = GC.GetAllocatedBytesForCurrentThread();
        _ = new ClusterSnapshot(items, Now);
        return GC.GetAllocatedBytesForCurrentThread() - before;
    }

    private static void Add(GivenItems items, string shape, string name, string metadata)
    {
        var path = $"ns/{name}";
        switch (shape)
        {
            case "stopped apps":
                items.Add("Deployment", path,
                    $"spec: {{replicas: 0, template: {{metadata: {{labels: {{team: a, app: {name}}}}}}}}}", metadata);
                items.Add("Service", path, $"spec: {{selector: {{team: a, app: {name}}}}}");
                break;
            case "services that select every pod":
                items.Add("Pod", path, Ready, "labels: {app: all}");
                items.Add("Service", path, "spec: {selector: {app: all}}");
                break;
            case "services that select no pod":
                items.Add("Pod", path, Ready, $"labels: {{app: {name}}}");
                items.Add("Service", path, $"spec: {{selector: {{app: typo-{name}}}}}");
                break;
            case "failed certificates":
                var about = $"involvedObject: {{uid: {items.Add("Ingress", path, "spec: {}").Uid}}}";
                items.Add("Event", $"{path}-1", $"type: Warning, reason: CertificateFailed, message: a.test, {about}");
                items.Add("Event", $"{path}-2", $"type: Normal, reason: CertificateIssued, message: b.test, {about}");
                break;
            case "databases that are down":
                items.Add("StatefulSet", path, "spec: {}",
                    $"labels: {{controlplane.dev/app: {name}, controlplane.dev/database: redis}}");
                break;
            default:
                var claim = items.Add("PersistentVolumeClaim", path, "spec: {storageClassName: none}");
                items.Add("Event", path, $"type: Warning, message: no class, involvedObject: {{uid: {claim.Uid}}}");
                break;
        }
    }
}
