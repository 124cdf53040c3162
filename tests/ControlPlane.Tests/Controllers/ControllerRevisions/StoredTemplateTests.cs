using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ControllerRevisions;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.DaemonSets;
using ControlPlane.Controllers.Deployments;
using ControlPlane.Controllers.StatefulSets;
using ControlPlane.Tests.Controllers.Scheduling;

namespace ControlPlane.Tests.Controllers.ControllerRevisions;

/// <summary>
/// Compares templates as version 0.1 stored them with their canonical form. No server is used, because it would
/// canonicalize both.
/// </summary>
public sealed class StoredTemplateTests
{
    private const string Old = "{'metadata':{'labels':{'app':'a'},'annotations':{}},'spec':{'hostNetwork':true,"
        + "'hostIPC':false,'tolerations':[],'volumes':[{'name':'v','iscsi':{'iqn':'i','lun':0,'targetPortal':'t'}}],"
        + "'containers':[{'name':'c','image':'i:1','env':[{'name':'A','value':''}],"
        + "'ports':[{'containerPort':80,'hostPort':80}]}]}}";

    private const string Canonical = "{'metadata':{'labels':{'app':'a'}},'spec':{'hostNetwork':true,'volumes':[{"
        + "'name':'v','iscsi':{'iqn':'i','lun':0,'targetPortal':'t','iscsiInterface':'default'}}],'containers':[{"
        + "'name':'c','image':'i:1','env':[{'name':'A'}],'ports':[{'containerPort':80}],'resources':{}}]}}";

    private const string Ready = "'status':{'phase':'Running','conditions':[{'type':'Ready','status':'True'}]}";

    public static TheoryData<string, string, bool> Pairs => new()
    {
        { Canonical, Old, false },
        { Old, Canonical, false },
        { Canonical.Replace("i:1", "i:2"), Old, true },
        // The field is a pointer in Go, so false differs from absent.
        { Canonical.Replace("'hostNetwork'", "'enableServiceLinks':false,'hostNetwork'"), Old, true },
    };

    [Theory]
    [MemberData(nameof(Pairs))]
    public void A_Deployment_recognizes_its_ReplicaSet_by_content(string template, string stored, bool rollsOut)
    {
        var deployment = Owner<Deployment>(template);
        var world = new ListWorld(Set("x-old", stored, revision: 1, replicas: 1));
        Assert.Equal(rollsOut, Changes(new DeploymentReconciler().Reconcile(deployment, world)).Any());
    }

    [Fact]
    public void Of_two_equal_ReplicaSets_the_newest_revision_is_current()
    {
        var world = new ListWorld(Set("x-a", Canonical, 1, replicas: 0), Set("x-b", Old, 2, replicas: 1));
        Assert.Empty(Changes(new DeploymentReconciler().Reconcile(Owner<Deployment>(Canonical), world)));
    }

    [Theory]
    [MemberData(nameof(Pairs))]
    public void A_StatefulSet_recognizes_its_revision_by_content(string template, string stored, bool rollsOut)
    {
        var world = new ListWorld(Revision("StatefulSet", stored), PodOf("StatefulSet", "x-old"));
        var plan = new StatefulSetReconciler().Reconcile(Owner<StatefulSet>(template), world);
        Assert.Equal(rollsOut ? 2 : 0, Changes(plan).Count());
    }

    [Theory]
    [MemberData(nameof(Pairs))]
    public void A_DaemonSet_recognizes_its_revision_by_content(string template, string stored, bool rollsOut)
    {
        var world = new ListWorld(Revision("DaemonSet", stored), PodOf("DaemonSet", "old"), Given.Node("n").As<Node>());
        var plan = new DaemonSetReconciler().Reconcile(Owner<DaemonSet>(template), world);
        Assert.Equal(rollsOut ? 2 : 0, Changes(plan).Count());
    }

    [Fact]
    public void A_revision_has_its_keys_sorted_at_every_depth()
    {
        var owner = Owner<StatefulSet>("{'spec':{'containers':[{'name':'c','image':'i'}]},'metadata':{}}");
        var create = new StatefulSetReconciler().Reconcile(owner, new ListWorld()).Steps.OfType<PlanStep.Create>();
        Assert.Equal(
            """{"$patch":"replace","metadata":{},"spec":{"containers":[{"image":"i","name":"c"}]}}""",
            create.First().Document["data"]!["spec"]!["template"]!.ToJsonString());
    }

    // Returns all steps except writes of status, annotations and events.
    private static IEnumerable<PlanStep> Changes(Plan plan) => plan.Steps.Where(step =>
        step is PlanStep.Create or PlanStep.Delete
        || (step is PlanStep.Patch patch && (patch.Body["spec"] ?? patch.Body["revision"]) is not null));

    private static T Owner<T>(string template) where T : class, IResource<T> =>
        Read<T>("{'metadata':{'name':'x','namespace':'ns','uid':'u'},'spec':{'replicas':1,"
            + "'selector':{'matchLabels':{'app':'a'}},'template':" + template + "}}");

    private static ReplicaSet Set(string name, string template, int revision, int replicas)
    {
        var labelled = Given.Parse(template);
        labelled["metadata"]!["labels"]!["pod-template-hash"] = name;
        return Read<ReplicaSet>("{" + Metadata(name, "Deployment", "", revision)
            + $",'spec':{{'replicas':{replicas},'template':{labelled.ToJsonString()}}}}}");
    }

    private static ControllerRevision Revision(string kind, string template) => Read<ControllerRevision>(
        "{" + Metadata("x-old", kind, "old") + ",'revision':1,'data':{'spec':{'template':" + template + "}}}");

    private static Pod PodOf(string kind, string hash) =>
        Read<Pod>("{" + Metadata("x-0", kind, hash) + ",'spec':{'nodeName':'n'}," + Ready + "}");

    private static string Metadata(string name, string ownerKind, string hash, int revision = 0) =>
        $"'metadata':{{'name':'{name}','namespace':'ns','uid':'{name}',"
        + $"'labels':{{'app':'a','controller-revision-hash':'{hash}'}},"
        + $"'annotations':{{'deployment.kubernetes.io/revision':'{revision}'}},"
        + $"'ownerReferences':[{{'kind':'{ownerKind}','name':'x','uid':'u','controller':true}}]}}";

    private static T Read<T>(string json) where T : class, IResource<T> =>
        ((JsonNode)Given.Parse(json)).Deserialize(T.TypeInfo)!;

    private sealed class ListWorld(params IResource[] objects) : World
    {
        public override DateTimeOffset Now => new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

        public override T? Get<T>(string? @namespace, string name) where T : class =>
            All<T>().FirstOrDefault(item => item.Metadata.Name == name);

        public override IEnumerable<T> All<T>(string? @namespace = null) => objects.OfType<T>();

        public override IEnumerable<T> OwnedBy<T>(IResource owner) =>
            All<T>().Where(item => item.Metadata.ControllerRef?.Uid == owner.Metadata.Uid);

        public override IEnumerable<Pod> PodsOnNode(string nodeName) => All<Pod>();
    }
}
