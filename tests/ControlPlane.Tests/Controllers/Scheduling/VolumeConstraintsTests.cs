using System.Text;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>A pod is scheduled on the node that holds its data.</summary>
public sealed class VolumeConstraintsTests
{
    private const string Claiming =
        "{'containers':[{'name':'c'}],'volumes':[{'name':'v','persistentVolumeClaim':{'claimName':'data'}}]}";

    private readonly Dictionary<(string, string), ResourceObject> _objects = [];
    private readonly ClusterState _state;

    public VolumeConstraintsTests()
    {
        _state = new(new VolumeConstraints((resource, _, name) =>
            _objects.GetValueOrDefault((resource.Plural, name))));
        _state.Apply(Given.Added(Given.Namespace("ns")));
        foreach (var name in (string[])["a", "b", "c"]) _state.Apply(Given.Added(Given.Node(name)));
        Put(StorageClass.Resource, "local", "{'provisioner':'controlplane.dev/local'}");
    }

    [Theory]
    [InlineData("{'spec':{'volumeName':'pv'}}")]
    [InlineData("{'metadata':{'annotations':{'volume.kubernetes.io/selected-node':'b'}}}")]
    public void A_pod_follows_its_claim(string claim)
    {
        Put(PersistentVolumeClaim.Resource, "data", claim);
        Put(PersistentVolume.Resource, "pv",
            "{'spec':{'csi':{'driver':'controlplane.dev/local','volumeAttributes':{'node':'b'}}}}");
        Assert.Equal("b", PlaceOne());
    }

    [Fact]
    public void A_pod_whose_data_is_on_a_deleted_node_stays_pending_with_that_reason()
    {
        Put(PersistentVolumeClaim.Resource, "data",
            "{'metadata':{'annotations':{'volume.kubernetes.io/selected-node':'lost'}}}");
        Assert.Equal("0/3 nodes are available: 3 node(s) had volume node affinity conflict"
            + " (persistentvolumeclaim \"data\" is stored on node lost).", PlaceOne());
    }

    [Fact]
    public void A_pod_waits_for_its_claim_and_is_placed_when_it_is_created()
    {
        Assert.Equal("0/3 nodes are available: persistentvolumeclaim \"data\" not found.", PlaceOne());
        Put(PersistentVolumeClaim.Resource, "data", "{'spec':{'storageClassName':'other'}}");
        Assert.Equal("0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims"
            + " (persistentvolumeclaim \"data\": storage class \"other\" not found).", PlaceOne(isNew: false));
        Put(PersistentVolumeClaim.Resource, "data", "{'spec':{'storageClassName':'local'}}");
        Assert.Single(PlaceOne(isNew: false));
    }

    [Fact]
    public void A_pod_whose_binding_was_rejected_follows_the_claim_that_another_pod_has_placed_meanwhile()
    {
        Put(PersistentVolumeClaim.Resource, "data", "{'spec':{'storageClassName':'local'}}");
        var first = PlaceOne();
        var pod = _state.InFlight(SchedulingPhase.Assumed).Single();
        _state.FinishBinding(pod, SchedulingPhase.Unacknowledged);
        var other = first == "a" ? "b" : "a";
        Put(PersistentVolumeClaim.Resource, "data",
            $"{{'metadata':{{'annotations':{{'volume.kubernetes.io/selected-node':'{other}'}}}}}}");
        _state.Refresh();
        _state.FinishBinding(pod, SchedulingPhase.Waiting);
        Assert.Equal(other, PlaceOne(isNew: false));
    }

    // Returns the chosen node, or the reason why there is none.
    private string PlaceOne(bool isNew = true)
    {
        if (isNew) _state.Apply(Given.Added(Given.Pod("p", Claiming)));
        _state.Refresh();
        var placed = _state.Place(1000) ?? [];
        return placed.Count == 1
            ? placed[0].Binding.NodeName
            : FitDiagnosis.Of(_state.Nodes, _state.Waiting.Single().Class).ToString();
    }

    private void Put(ResourceDescriptor resource, string name, string json)
    {
        var document = Given.Parse(json);
        if (document["metadata"] is null) document["metadata"] = Given.Parse("{}");
        document["metadata"]!["name"] = name;
        var @namespace = resource.IsNamespaced ? "ns" : null;
        var item = new ResourceObject(
            resource, @namespace, name, $"uid-of-{name}", 1, Encoding.UTF8.GetBytes(document.ToJsonString()));
        _objects[(resource.Plural, name)] = item;
        _state.Apply(Given.Added(item));
    }
}
