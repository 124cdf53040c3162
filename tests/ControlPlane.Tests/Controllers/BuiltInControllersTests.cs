using ControlPlane.Api.Control;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers;

public sealed class BuiltInControllersTests
{
    [Fact]
    public void Every_reconciler_of_the_project_runs_once()
    {
        var time = new FakeTimeProvider();
        var api = new TestApi(time);
        var context = new ControllerContext(
            api, new InformerSet(api, time, NullLogger.Instance, new Random(1)), new(api, time, NullLogger.Instance), time, NullLogger.Instance);
        var run = BuiltInControllers.For(context, new()).Select(controller => controller.GetType())
            .SelectMany(type => (Type[])[type, type.BaseType!])
            .Where(type => type.Name.StartsWith(nameof(ReconcilerController<,>)))
            .Select(type => type.GenericTypeArguments[1].Name);

        var written = typeof(BuiltInControllers).Assembly.GetTypes().Where(type => type.GetInterfaces()
            .Any(endpoint => endpoint.IsGenericType && endpoint.GetGenericTypeDefinition() == typeof(IReconciler<>)));
        Assert.Equal(written.Select(type => type.Name).Order(), run.Order());
    }
}
