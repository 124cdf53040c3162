using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.StatefulSets;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.StatefulSets;

public sealed class PodClaimsTests
{
    [Fact]
    public void A_claim_gets_the_finalizers_of_its_template()
    {
        var set = new TestApi().Create(StatefulSet.Resource, RuntimeNode.Parse("""
            metadata: {name: s, namespace: default}
            spec:
              selector: {matchLabels: {a: b}}
              template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}
              volumeClaimTemplates:
              - metadata: {name: data, finalizers: [a.test/backup]}
                spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
            """)).As<StatefulSet>();
        var plan = new Plan();
        new PodClaims(plan, set, World.Of(set)).Ensure("s-0");
        var claim = Assert.Single(plan.Steps.OfType<PlanStep.Create>()).Document;
        Assert.Equal(["a.test/backup"], claim.Texts("metadata", "finalizers"));
    }
}
