using System.Text.Json;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Controllers.StartOrdering;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.StartOrdering;

public sealed class StartOrderTests
{
    private const string Starts = "starts";

    [Theory]
    [InlineData("Ready", "observedGeneration: 1, replicas: 2, updatedReplicas: 2, readyReplicas: 2", "being updated")]
    [InlineData("Ready", "observedGeneration: 2, replicas: 3, updatedReplicas: 1, readyReplicas: 2", "being updated")]
    [InlineData("Ready", "observedGeneration: 2, replicas: 2, updatedReplicas: 2, readyReplicas: 1", "is not ready")]
    [InlineData("Ready", "observedGeneration: 2, replicas: 2, updatedReplicas: 2, readyReplicas: 2", Starts)]
    [InlineData("Started", "observedGeneration: 2, replicas: 2, updatedReplicas: 2", "has not started")]
    public void A_pod_waits_for_the_current_version_of_a_Deployment(string state, string status, string expected)
    {
        var db = Parse<Deployment>("db", "generation: 2", $"spec: {{replicas: 2}}\nstatus: {{{status}}}");
        Assert.Contains(expected, OutcomeOf(PodWith($"{StartOrder.DependsOn}: deployment/db={state}"), db));
    }

    [Theory]
    [InlineData("Suspended", "job/setup, which has not completed")]
    [InlineData("Failed", "job/setup, which failed")]
    [InlineData("Complete", Starts)]
    public void A_pod_waits_for_the_success_of_a_Job(string condition, string expected) => Assert.Contains(
        expected, OutcomeOf(PodWith($"{StartOrder.DependsOn}: job/setup=Complete"),
            Parse<Job>("setup", "", $"status: {{conditions: [{{type: {condition}, status: 'True'}}]}}")));

    [Theory]
    [InlineData("job/setup=Complete")]
    [InlineData("deployment/db=Ready")]
    public void A_deleted_or_half_updated_dependency_blocks_a_new_version_but_not_a_replacement(string dependency)
    {
        var annotation = $"{StartOrder.DependsOn}: {dependency}";
        var set = Parse<ReplicaSet>("api", "", $"spec: {{template: {{metadata: {{annotations: {{{annotation}}}}}}}}}");
        var pod = OwnedBy(set, PodWith(annotation));
        Assert.Contains("does not exist", OutcomeOf(pod, set));
        var done = Parse<Job>("setup", "", "status: {conditions: [{type: Complete, status: 'True'}]}");
        var record = (PlanStep.Patch)new StartOrderReconciler().Reconcile(pod, World.Of(set, done, Db(1))).Steps[0];
        var annotations = Fields.Show(record.Body.At("metadata", "annotations"));
        var recorded = Parse<ReplicaSet>("api", $"annotations: {annotations}", "");
        Assert.Equal(Starts, OutcomeOf(pod, recorded));
        Assert.Equal(Starts, OutcomeOf(pod, recorded, Db(2)));

        // With two replicas, its rollout is stuck while the old one serves.
        static Deployment Db(int replicas) => Parse<Deployment>("db", "generation: 1", "spec: {replicas: 1}\n"
            + $"status: {{observedGeneration: 1, replicas: {replicas}, updatedReplicas: 1, readyReplicas: 1}}");
    }

    [Fact]
    public void A_pod_alone_cannot_have_a_Job_deleted_or_a_ReplicaSet_changed()
    {
        var job = Parse<Job>("m", "creationTimestamp: '2000-01-01T00:00:00Z'", """
            spec: {template: {metadata: {labels: {app.kubernetes.io/name: m}}}}
            status: {conditions: [{type: Complete, status: 'True'}]}
            """);
        var set = Parse<ReplicaSet>("api", "creationTimestamp: '2001-01-01T00:00:00Z'", "");
        var bare = PodWith($"{StartOrder.ReplacesJob}: m, {StartOrder.DependsOn}: job/m=Complete");
        foreach (var pod in (Pod[])[bare, OwnedBy(set, bare)])
        {
            Assert.Single(new StartOrderReconciler().Reconcile(pod, World.Of(job, set)).Steps);
            Assert.Equal(Starts, OutcomeOf(pod, job, set));
        }
    }

    [Fact]
    public void Only_the_older_Jobs_of_its_series_are_deleted_before_a_pod_starts()
    {
        const string Series = $"annotations: {{{StartOrder.ReplacesJob}: m}}";
        var own = JobOf("m-own", 2, Series);
        var pod = OwnedBy(own, PodWith($"{StartOrder.ReplacesJob}: m"));
        Assert.Equal("It waits for its Job m-own.", OutcomeOf(pod));
        IResource[] kept = [own, JobOf("m-newer", 3, Series), JobOf("other", 1, "labels: {app.kubernetes.io/name: m}")];
        var plan = new StartOrderReconciler().Reconcile(pod,
            World.Of([.. kept, JobOf("m-older", 1, Series), JobOf("m", 1, "labels: {app.kubernetes.io/name: m}")]));
        Assert.Equal(["m", "m-older"], plan.Steps.OfType<PlanStep.Delete>().Select(step => step.Key.Name));
        Assert.NotNull(plan.ReconcileAfter);
        Assert.Equal(Starts, OutcomeOf(pod, kept));

        static Job JobOf(string name, int day, string template) => Parse<Job>(name,
            $"creationTimestamp: '2026-01-0{day}T00:00:00Z'", $"spec: {{template: {{metadata: {{{template}}}}}}}");
    }

    [Fact]
    public void An_invalid_list_is_rejected() => Assert.Contains("such as deployment/db=Ready",
        Assert.Throws<ApiException>(() => PodWith($"{StartOrder.DependsOn}: deployment/db=Complete")).Message);

    private static Pod PodWith(string annotation) => new TestApi().Create(Pod.Resource, RuntimeNode.Parse($$"""
        metadata: {name: p, namespace: default, annotations: { {{annotation}} } }
        spec: {containers: [{name: c, image: i}]}
        """)).As<Pod>();

    private static Pod OwnedBy<T>(T owner, Pod pod) where T : class, IResource<T> =>
        pod with { Metadata = pod.Metadata with { OwnerReferences = [OwnerReference.To(owner)] } };

    private static T Parse<T>(string name, string metadata, string rest) where T : class, IResource<T> =>
        RuntimeNode.Parse($"metadata: {{name: {name}, namespace: default, uid: {name}, {metadata}}}\n{rest}")
            .Deserialize(T.TypeInfo)!;

    private static string OutcomeOf(Pod pod, params IResource[] others)
    {
        var patch = (PlanStep.Patch)new StartOrderReconciler().Reconcile(pod, World.Of(others)).Steps[^1];
        return patch.Body.ToJsonString() == """{"spec":{"schedulingGates":null}}""" ? Starts
            : patch.Body.Items("status", "conditions").Single().Text("message");
    }
}
