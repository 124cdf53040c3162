using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Controllers.Plugins;

public sealed class InlineStatusTests
{
    [Fact]
    public async Task The_status_of_a_kind_without_the_subresource_is_written_with_the_object()
    {
        var api = new TestApi();
        var item = api.Create(ConfigMap.Resource, PluginRig.Parse("""{"metadata":{"name":"a"}}"""));
        var executor = new PlanExecutor(api, new(api, TimeProvider.System, NullLogger.Instance), "test")
        {
            InlineStatusKinds = new HashSet<GroupVersionKind> { ConfigMap.Resource.Kind },
        };
        var plan = new Plan().Patch(item, PluginRig.Parse("""{"data":{"state":"done"}}"""), "status");
        Assert.IsType<PlanOutcome.Succeeded>(await executor.ExecuteAsync(plan, TestContext.Current.CancellationToken));
        Assert.Equal(["patch configmaps/ns/a"], api.AttemptedWrites);
    }
}
