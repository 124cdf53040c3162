using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Api.Kinds;

public sealed class EphemeralContainerTests
{
    private const string First = "{'name':'first','image':'i'}", Own = "ephemeralcontainers";

    [Theory]
    [InlineData(Own, "{'name':'second','image':'i'}," + First, "first second, no more")]
    [InlineData(Own, "{'name':'second','image':'i'}", "\"first\" may not be changed or removed")]
    [InlineData(Own, First + ",{'name':'c','image':'i'}", "Duplicate value: \"c\"")]
    [InlineData(Own, First + ",{'name':'d','image':'i','targetContainerName':'x'}", "supported values: \"c\"")]
    [InlineData(Own, First + ",{'name':'d','image':'i','ports':[{'containerPort':1}]}", "[1].ports: Forbidden")]
    [InlineData(null, First + ",{'name':'second','image':'i'}", "pod updates may not change")]
    public void Ephemeral_containers_can_only_be_added_and_only_through_their_subresource(
        string? subresource, string containers, string outcome)
    {
        var api = new TestApi();
        var key = api.Create(Pod.Resource,
            Given.Parse("{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i'}]}}")).Key;
        api.Patch(key, Given.Parse($"{{'spec':{{'ephemeralContainers':[{First}]}} }}"), Own);
        var more = subresource is null ? "" : "'hostname':'h',";
        var rejection = Record.Exception(() => api.Patch(
            key, Given.Parse($"{{'spec':{{ {more} 'ephemeralContainers':[{containers}]}} }}"), subresource));
        var spec = api.Find(key)!.As<Pod>().Spec;
        Assert.Contains(outcome, (rejection as ApiException)?.Message
            ?? $"{string.Join(' ', spec.EphemeralContainers.Select(one => one.Name))}, {spec.Hostname ?? "no more"}");
    }
}
