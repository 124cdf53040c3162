using System.Threading.Channels;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Harness;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Runtime;

public sealed class ReconcilerControllerTests
{
    private const string Template = "'template':{'spec':{'restartPolicy':'Never','containers':[{'name':'c','image':'i'}]}}";

    [Fact]
    public async Task A_reconciler_that_sees_a_new_version_of_an_object_also_sees_the_children_from_before_it()
    {
        using var timeout = TestTimeout.CreateSource();
        var api = new TestApi();
        var observations = Channel.CreateUnbounded<Observation>();
        var job = api.Create(Job.Resource, Given.Parse("{'metadata':{'name':'j'},'spec':{" + Template + "}}"));
        var runtime = new ControllerManager(
            api, context => [new ReconcilerController<Job, Watcher>(context, new(observations.Writer), workers: 1)]);
        var running = runtime.RunAsync(timeout.Token);
        Assert.Equal(new(null, 0), await observations.Reader.ReadAsync(timeout.Token));

        // The pod is created before the label is set, and its watch is delayed.
        var late = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        api.DelayOf = resource => resource == Pod.Resource ? late.Task : Task.CompletedTask;
        api.Create(Pod.Resource, Given.Parse("{'metadata':{'name':'p','ownerReferences':[{'apiVersion':'batch/v1',"
            + "'kind':'Job','name':'j','controller':true,'uid':'" + job.Uid + "'}]},"
            + "'spec':{'containers':[{'name':'c','image':'i'}]}}"));
        api.Patch(job.Key, Given.Parse("{'metadata':{'labels':{'seen':'yes'}}}"));

        // The controller either waits for the pod cache or reconciles without the pod, which is the bug.
        var observation = observations.Reader.ReadAsync(timeout.Token).AsTask();
        await Task.WhenAny(observation, api.BookmarkRequests.Reader.ReadAsync(timeout.Token).AsTask());
        late.SetResult();
        Assert.Equal(new("yes", 1), await observation);
        await timeout.CancelAsync();
        await running;
    }

    [Fact]
    public async Task A_plan_creates_no_more_children_once_its_object_is_deleted()
    {
        using var timeout = TestTimeout.CreateSource();
        var api = new TestApi();
        var job = api.Create(Job.Resource, Given.Parse("{'metadata':{'name':'j'},'spec':{" + Template + "}}"));
        var nextSeen = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var runtime = new ControllerManager(api, context =>
        {
            var jobs = context.Informers.For(Job.Resource);
            return [new ReconcilerController<Job, Creator>(context, new(ReplaceJob, nextSeen), workers: 1)];

            void ReplaceJob()
            {
                api.Delete(job.Key, new(DeletePropagation.Background));
                api.Create(Job.Resource, Given.Parse("{'metadata':{'name':'next'},'spec':{" + Template + "}}"));
                Assert.True(SpinWait.SpinUntil(() => jobs.Cache.Get("ns", "j") is null, TestTimeout.Value));
            }
        });
        var running = runtime.RunAsync(timeout.Token);
        await nextSeen.Task.WaitAsync(timeout.Token);
        Assert.Single(api.All<Pod>());
        await timeout.CancelAsync();
        await running;
    }

    /// <summary>Plans 100 pods for the Job <c>j</c>, and reports any other Job.</summary>
    private sealed class Creator(Action beforeFirstPod, TaskCompletionSource otherSeen) : IReconciler<Job>
    {
        public static string Name => "creator";

        public static Interest Interest => Interest.For<Job>();

        public Plan Reconcile(Job resource, World world)
        {
            var plan = new Plan();
            if (resource.Metadata.Name != "j") otherSeen.TrySetResult();
            foreach (var index in Enumerable.Range(0, resource.Metadata.Name == "j" ? 100 : 0))
            {
                plan.Create(Pod.Resource, () =>
                {
                    if (index == 0) beforeFirstPod();
                    return resource.Spec.Template.ToPodDocument("ns", $"p{index}", null);
                }, Plan.EventOnCreate(resource, "Normal", "SuccessfulCreate", "Created a pod"));
            }

            return plan;
        }
    }

    private sealed record Observation(string? Label, int PodCount);

    /// <summary>Records what it observes and changes nothing.</summary>
    private sealed class Watcher(ChannelWriter<Observation> observations) : IReconciler<Job>
    {
        public static string Name => "watcher";

        public static Interest Interest => Interest.For<Job>().Owns<Pod>();

        public Plan Reconcile(Job resource, World world)
        {
            observations.TryWrite(
                new(resource.Metadata.Labels?.GetValueOrDefault("seen"), world.OwnedBy<Pod>(resource).Count()));
            return new();
        }
    }
}
