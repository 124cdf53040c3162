using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Views;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Harness;
using ControlPlane.Tests.Agent;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Robustness;

public sealed class FailureIsolationTests : IAsyncDisposable
{
    private readonly TestApi _api = new();
    private readonly ConcurrentQueue<string> _log = [];
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private volatile bool _isBugPlanted = true;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
        Assert.DoesNotContain(_log, line => line.Contains("restarting all controllers"));
    }

    [Fact]
    public async Task A_pod_with_an_Exists_selector_is_scheduled()
    {
        Start(_api);
        AddPod("p", "'affinity':{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':[{'topologyKey':"
            + "'kubernetes.io/hostname','labelSelector':{'matchExpressions':[{'key':'db','operator':'Exists'}]}}]}}");
        await UntilBound("p");
    }

    [Fact]
    public async Task A_pod_that_makes_a_round_throw_is_named_and_retried_while_the_others_are_scheduled()
    {
        foreach (var name in (string[])["a", "bad", "c", "d"]) AddPod(name);
        Start(_api);
        foreach (var name in (string[])["a", "c", "d"]) await UntilBound(name);
        Assert.EndsWith(": planted", (await UntilFailed("bad")).Message);
        Assert.Contains(_log, line => line.Contains("pods/ns/bad: failed, retrying in 1 s"));
        Assert.All(_api.All<Event>().Where(item => item.Reason == "ReconcileFailed"),
            item => Assert.Equal("bad", item.InvolvedObject.Name));

        _isBugPlanted = false;
        await UntilBound("bad");
    }

    [Fact]
    public async Task A_pod_that_cannot_be_read_stops_neither_the_scheduler_nor_a_controller()
    {
        Start(new CorruptingClient(_api));
        AddPod("first");
        await UntilBound("first");
        AddPod("unreadable");
        await UntilFailed("unreadable");

        _api.Create(ReplicaSet.Resource, Given.Parse("{'metadata':{'name':'web'},'spec':{'selector':{'matchLabels':"
            + "{'app':'web'}},'template':{'metadata':{'labels':{'app':'web'}},'spec':"
            + Given.Requesting("1m") + "}}}"));
        await _api.Until(
            () => _api.All<Pod>().FirstOrDefault(pod => pod is { IsBound: true, Metadata.ControllerRef: not null }),
            "the ReplicaSet's pod is bound");
    }

    [Fact]
    public async Task A_pod_that_cannot_be_read_does_not_stop_the_agent()
    {
        await using var agent = new TestAgent(_api, change: options => options with
        {
            Client = new CorruptingClient(_api),
        });
        await agent.Host.StartAsync(_stop.Token);
        _api.AddPod("first", TestAgent.Sh("true"));
        await agent.UntilAsync("first", "Succeeded");
        _api.AddPod("unreadable", TestAgent.Sh("true"));
        _api.AddPod("next", TestAgent.Sh("true"));
        await agent.UntilAsync("next", "Succeeded");
        await _api.Until(() => _api.All<Event>().FirstOrDefault(item =>
            item is { Reason: "FailedSync", InvolvedObject.Name: "unreadable" }), "an event on the pod");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Foreground_deletion_ends_when_owners_form_a_cycle(int length)
    {
        var maps = Enumerable.Range(0, length)
            .Select(index => _api.Create(ConfigMap.Resource, Given.Parse($"{{'metadata':{{'name':'m{index}'}}}}")))
            .ToList();
        foreach (var (index, map) in maps.Index())
        {
            var owner = maps[(index + 1) % length];
            _api.Patch(map.Key, Given.Parse("{'metadata':{'ownerReferences':[{'apiVersion':'v1','kind':'ConfigMap',"
                + $"'name':'{owner.Name}','uid':'{owner.Uid}','blockOwnerDeletion':true}}]}}}}"));
        }

        Start(_api);
        _api.Delete(maps[0].Key, new(DeletePropagation.Foreground));
        await _api.Until(() => maps.TrueForAll(map => _api.Find(map.Key) is null) ? maps : null, "all are gone");
    }

    [Fact]
    public async Task A_namespace_whose_content_cannot_be_deleted_reports_why()
    {
        var map = _api.Create(ConfigMap.Resource, Given.Parse("{'metadata':{'name':'stuck'}}"));
        _api.Reject = (verb, key) => verb == "delete" && key == map.Key ? ApiErrors.Internal("planted") : null;
        Start(_api);
        _api.Delete(new(Namespace.Resource, null, "ns"));
        var status = await _api.Until(
            () => _api.Find<Namespace>(null, "ns")!.Status is var seen
                && seen.Conditions.IsTrue("NamespaceDeletionContentFailure") ? seen : null, "the failure is reported");
        Assert.Equal("Failed to delete all resource types, 1 remaining: configmaps \"stuck\": planted",
            status.Conditions.Find("NamespaceDeletionContentFailure")!.Message);
        Assert.True(status.Conditions.IsTrue("NamespaceContentRemaining"));

        _api.Reject = (_, _) => null;
        await _api.Until(() => _api.Find<Namespace>(null, "ns") is null ? _api : null, "the namespace is gone");
    }

    [Fact]
    public async Task A_pod_that_is_pinned_to_a_node_is_advised_about_that_node()
    {
        const string Port = "'containers':[{'name':'c','image':'i','ports':[{'containerPort':80,'hostPort':80}]}]";
        _api.Create(Node.Resource, Given.NodeDocument("a-free"));
        Start(_api);
        _api.Create(Pod.Resource, Given.PodDocument("holder", $"{{'nodeName':'n',{Port}}}"));
        _api.Create(Pod.Resource, Given.PodDocument("daemon", "{'affinity':{'nodeAffinity':{"
            + "'requiredDuringSchedulingIgnoredDuringExecution':{'nodeSelectorTerms':[{'matchFields':"
            + $"[{{'key':'metadata.name','operator':'In','values':['n']}}]}}]}}}}}},{Port}}}"));
        var condition = await _api.Until(
            () => _api.Find<Pod>("ns", "daemon")!.Status.Conditions.Find("PodScheduled"), "the pod is reported");
        Assert.EndsWith(
            " n has enough capacity but didn't have free ports for the requested pod ports.", condition.Message);
    }

    private void Start(IResourceClient client)
    {
        _api.Create(Node.Resource, Given.NodeDocument("n"));
        _running = new ControllerRuntime(client, logger: new LineLogger(_log.Enqueue), others: context =>
            new SchedulingLoop(context)
            {
                OnCandidate = pod =>
                {
                    if (_isBugPlanted && pod.Pod.Name == "bad") throw new OverflowException("planted");
                },
            }).RunAsync(_stop.Token);
    }

    private void AddPod(string name, string more = "") =>
        _api.Create(Pod.Resource, Given.PodDocument(name, Given.Requesting("1m", more)));

    private Task<Pod> UntilBound(string name) =>
        _api.Until(() => _api.Find<Pod>("ns", name) is { IsBound: true } pod ? pod : null, $"{name} is bound");

    private Task<Event> UntilFailed(string name) => _api.Until(
        () => _api.All<Event>().FirstOrDefault(item => item.Reason == "ReconcileFailed"
            && item.InvolvedObject.Name == name), $"an event on {name}");

    /// <summary>Delivers the pod "unreadable" with a field of the wrong type.</summary>
    private sealed class CorruptingClient(TestApi api) : FaultInjectingClient(api), IResourceClient
    {
        async IAsyncEnumerable<WatchEvent> IResourceClient.WatchAsync(ResourceDescriptor resource, ListQuery query,
            long afterRevision, [EnumeratorCancellation] CancellationToken cancellationToken)
        {
            await foreach (var change in WatchAsync(resource, query, afterRevision, cancellationToken))
            {
                if (change.Object is not { Name: "unreadable" } item)
                {
                    yield return change;
                    continue;
                }

                var document = item.ToDocument();
                document["spec"]!["containers"] = 7;
                yield return change with
                {
                    Object = new(resource, item.Namespace, item.Name, item.Uid, item.ResourceVersion,
                        Encoding.UTF8.GetBytes(document.ToJsonString())),
                };
            }
        }
    }
}
