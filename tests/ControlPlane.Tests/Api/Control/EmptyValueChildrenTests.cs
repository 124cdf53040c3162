using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Api.Control;

public sealed class EmptyValueChildrenTests
{
    private readonly TestApi _api = new();

    [Fact]
    public void A_child_with_empty_values_is_written_once_and_a_value_that_becomes_empty_is_corrected()
    {
        var owner = _api.Create(ConfigMap.Resource, Given.Parse("{'metadata':{'name':'site'}}")).As<ConfigMap>();
        var create = Assert.IsType<PlanStep.Create>(Assert.Single(Steps(owner, "")));
        var child = _api.Create(create.Resource, create.Document);
        Assert.Empty(Steps(owner, ""));

        foreach (var value in (string[])["x", ""])
        {
            _api.Patch(child.Key, Assert.IsType<PlanStep.Patch>(Assert.Single(Steps(owner, value))).Body);
            var variable = _api.Find<Deployment>("ns", "site")!.Spec.Template.Spec.Containers[0].Env[0];
            Assert.Equal(value, variable.Value ?? "");
            Assert.Empty(Steps(owner, value));
        }
    }

    private IReadOnlyList<PlanStep> Steps(ConfigMap owner, string value)
    {
        JsonObject child = Given.Parse("{'metadata':{'labels':{}},'spec':{'paused':false,'minReadySeconds':0,"
            + "'selector':{'matchLabels':{'app':'a'}},'template':{'metadata':{'labels':{'app':'a'}},'spec':{"
            + "'hostNetwork':false,'volumes':[],'containers':[{'name':'c','image':'i','imagePullPolicy':'','args':[],"
            + "'env':[{'name':'A','value':'" + value + "'}]}]}}}}");
        return new Plan().Own(owner, new Manifest(Deployment.Resource, child)).Expand(new Known(_api)).Steps;
    }

    private sealed class Known(TestApi api) : IKnownObjects
    {
        public bool IsOwnedKind(ResourceDescriptor resource) => true;

        public ResourceObject? Find(ResourceKey key) => api.Find(key);

        public IEnumerable<ResourceObject> ControlledBy(OwnerReference controller) => [];
    }
}
