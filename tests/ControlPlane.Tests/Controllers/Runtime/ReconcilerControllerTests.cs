using System.Threading.Channels;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Runtime;

public sealed class ReconcilerControllerTests
{
    private const string Template = "'template':{'spec':{'restartPolicy':'Never','containers':[{'name':'c','image':'i'}]}}";

    [Fact]
    public async Task A_reconciler_that_sees_a_new_version_of_an_object_also_sees_the_children_from_before_it()
    {
        using var patience = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        var (api, looks) = (new TestApi(), Channel.CreateUnbounded<Look>());
        var job = api.Create(Job.Resource, Given.Parse("{'metadata':{'name':'j'},'spec':{" + Template + "}}"));
        var runtime = new ControllerRuntime(api, null, null, null,
            context => new ReconcilerController<Job, Watcher>(context, new(looks.Writer), workers: 1))
        {
            HasBuiltIns = false,
        };
        var running = runtime.RunAsync(patience.Token);
        Assert.Equal(new(null, 0), await looks.Reader.ReadAsync(patience.Token));

        // The pod is created before the label is set, and its watch is delayed.
        var late = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        api.DelayOf = resource => resource == Pod.Resource ? late.Task : Task.CompletedTask;
        api.Create(Pod.Resource, Given.Parse("{'metadata':{'name':'p','ownerReferences':[{'apiVersion':'batch/v1',"
            + "'kind':'Job','name':'j','controller':true,'uid':'" + job.Uid + "'}]},"
            + "'spec':{'containers':[{'name':'c','image':'i'}]}}"));
        api.Patch(job.Key, Given.Parse("{'metadata':{'labels':{'seen':'yes'}}}"));

        // The controller either waits for the pod cache or reconciles without the pod, which is the bug.
        var look = looks.Reader.ReadAsync(patience.Token).AsTask();
        await Task.WhenAny(look, api.Questions.Reader.ReadAsync(patience.Token).AsTask());
        late.SetResult();
        Assert.Equal(new("yes", 1), await look);
        await patience.CancelAsync();
        await running;
    }

    private sealed record Look(string? Label, int PodCount);

    /// <summary>Records what it observes and changes nothing.</summary>
    private sealed class Watcher(ChannelWriter<Look> looks) : IReconciler<Job>
    {
        public static string Name => "watcher";

        public static Interest Interest => Interest.In<Job>().AndOwned<Pod>();

        public Plan Reconcile(Job resource, World world)
        {
            looks.TryWrite(new(resource.Metadata.Labels?.GetValueOrDefault("seen"), world.OwnedBy<Pod>(resource).Count()));
            return new();
        }
    }
}
