using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.PriorityClasses;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Views;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Harness;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Scheduling;

public sealed partial class SchedulingLoopTests : IAsyncDisposable
{
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 1, 1, 0, 1, 0, TimeSpan.Zero));
    private readonly CancellationTokenSource _stop = new();
    private readonly TestApi _api;
    private Task _running = Task.CompletedTask;

    public SchedulingLoopTests() => _api = new(_time);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
    }

    // The messages are those of a real kube-scheduler, except for the sentence about preemption.
    [Fact]
    public async Task Unschedulable_pods_report_why_and_are_bound_once_they_fit()
    {
        for (var node = 0; node < 5; node++) AddNode($"fake-{node}");
        Start();
        AddPod("big", Given.Requesting("100"));
        AddPod("sel", "{'nodeSelector':{'late':'1'},'containers':[{'name':'c','image':'i'}]}");
        AddPod("gated", "{'schedulingGates':[{'name':'ex.com/g'}],'containers':[{'name':'c','image':'i'}]}");
        AddPod("port", "{'affinity':{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':"
            + "[{'labelSelector':{},'topologyKey':'none'}]}},'topologySpreadConstraints':[{'maxSkew':1,"
            + "'topologyKey':'nozone','whenUnsatisfiable':'DoNotSchedule','labelSelector':{}}],'containers':[{'name':'c','image':'i'}]}");
        const string Big = "0/5 nodes are available: 5 Insufficient cpu. "
            + "It would run on fake-0 with cpu 4 (requests 100, the largest node has 4). "
            + "It fits no node, even an empty one.";
        await UntilRejected("big", Big);
        await UntilRejected("sel", "0/5 nodes are available: 5 node(s) didn't match Pod's node affinity/selector. "
            + "fake-0 has enough capacity but didn't match Pod's node affinity/selector.");
        await UntilRejected("port", "0/5 nodes are available: "
            + "5 node(s) didn't match pod topology spread constraints (missing required label). "
            + "fake-0 has enough capacity but didn't match pod topology spread constraints (missing required label).");
        await UntilEvent("big", "Warning", "FailedScheduling", Big);

        Patch("gated", new() { ["spec"] = new JsonObject { ["schedulingGates"] = new JsonArray() } });
        var gated = await UntilBound("gated");
        await UntilEvent("gated", "Normal", "Scheduled", $"Successfully assigned ns/gated to {gated.Spec.NodeName}");

        _api.Patch(new(Node.Resource, null, "fake-2"), new() { ["metadata"] = new JsonObject { ["labels"] = new JsonObject { ["late"] = "1" } } });
        Assert.Equal("fake-2", (await UntilBound("sel")).Spec.NodeName);
        await UntilEvent("sel", "Normal", "Scheduled", "Successfully assigned ns/sel to fake-2");
        AddNode("huge", cpu: 128);
        Assert.Equal("huge", (await UntilBound("big")).Spec.NodeName);
        Assert.False(_api.Find<Pod>("ns", "port")!.IsBound);
    }

    [Fact]
    public async Task Two_pods_with_one_host_port_do_not_share_a_node()
    {
        const string Web = "{'containers':[{'name':'c','image':'i','ports':[{'hostPort':80,'containerPort':80}]}]}";
        AddNode("a");
        AddNode("b");
        AddPod("p1", Web);
        AddPod("p2", Web);
        Start();
        Assert.NotEqual((await UntilBound("p1")).Spec.NodeName, (await UntilBound("p2")).Spec.NodeName);
        // A pod is in the way of a victim search only once the scheduler has observed its binding.
        AddPod("p3", Web);
        await UntilRejected("p3",
            "0/2 nodes are available: 2 node(s) didn't have free ports for the requested pod ports. "
            + "Nothing is preempted: the pods in its way have no lower priority. Raise its priority, or add capacity. "
            + "a has enough capacity but didn't have free ports for the requested pod ports.");
    }

    [Fact]
    public async Task A_rejected_binding_is_retried_after_a_delay_and_holds_no_resources_meanwhile()
    {
        AddNode("n", cpu: 1);
        var rejectionsLeft = 2;
        _api.Reject = (verb, key) => verb == "bind" && rejectionsLeft-- > 0
            ? ApiErrors.Forbidden(Pod.Resource, key.Name, "not now") : null;
        AddPod("p", Given.Requesting("1"));
        Start();
        await UntilRequested("bind pods/ns/p to n", 1);
        // No retry happens until the clock advances.
        AddPod("gated", "{'schedulingGates':[{'name':'g'}],'containers':[{'name':'c','image':'i'}]}");
        Assert.Equal(1, RequestCount("bind"));
        await AdvanceUntil(() => _api.Find<Pod>("ns", "p")!.IsBound);
        Assert.Equal(3, RequestCount("bind pods/ns/p to n"));
    }

    [Fact]
    public async Task A_pod_that_cannot_be_bound_backs_off_so_that_others_get_their_reports()
    {
        AddNode("n", cpu: 1);
        _api.Reject = (verb, _) => verb == "bind" ? ApiErrors.TooLarge("too large") : null;
        AddPod("p", Given.Requesting("1"));
        AddPod("big", Given.Requesting("2"));
        Start();

        await AdvanceUntil(() => MessageOf(_api.Find<Pod>("ns", "big")!)?.Contains("Insufficient cpu") == true);
        await UntilEvent(
            "p", "Warning", "ReconcileFailed", "default-scheduler failed to reconcile this object: too large");
        _api.Reject = (_, _) => null;
        await AdvanceUntil(() => _api.Find<Pod>("ns", "p")!.IsBound);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Unacknowledged_bindings_are_retried_unchanged(bool wereWritten)
    {
        AddNode("n", cpu: 1);
        AddNode("m", cpu: 1);
        var failuresLeft = 1;
        _api.FailBindings = isWritten => isWritten == wereWritten && failuresLeft-- > 0 ? ApiErrors.Internal("nobody knows") : null;
        for (var pod = 0; pod < 3; pod++) AddPod($"p{pod}", Given.Requesting("1"));
        Start();
        await AdvanceUntil(
            () => MessageOf(_api.Find<Pod>("ns", "p2")!)?.StartsWith("0/2 nodes are available: 2 Insufficient cpu.")
                == true);
        Assert.Equal(["m", "n"], _api.All<Pod>().Where(pod => pod.IsBound).Select(pod => pod.Spec.NodeName).Order());
    }

    [Fact]
    public async Task A_pod_deleted_during_binding_frees_its_resources()
    {
        AddNode("n", cpu: 1);
        AddPod("gone", Given.Requesting("1"));
        _api.Reject = (verb, key) =>
        {
            if (verb == "bind" && key.Name == "gone") _api.Delete(key, new());
            return null;
        };
        Start();
        _api.Create(PriorityClass.Resource, Given.Parse("{'metadata':{'name':'low'},'value':-1}"));
        AddPod("next", Given.Requesting("1", "'priorityClassName':'low'"));
        await UntilBound("next");
        Assert.Null(_api.Find<Pod>("ns", "gone"));
    }

    [Fact]
    public async Task Queues_report_usage_entitlement_and_pending_demand()
    {
        AddNode("n", cpu: 4);
        AddQueue("production", "{'tier':'production','guarantee':{'cpu':'1'}}", "shop");
        AddQueue("development", "{'limit':{'cpu':'1500m'}}", "try");
        for (var pod = 0; pod < 3; pod++)
        {
            _api.Create(Pod.Resource, Of("shop", Given.PodDocument($"web-{pod}", Given.Requesting("1"))));
            _api.Create(Pod.Resource, Of("try", Given.PodDocument($"build-{pod}", Given.Requesting("1"))));
        }

        _api.Create(Namespace.Resource, Given.NamespaceDocument("lost", queue: "gone"));
        _api.Create(Pod.Resource, Of("lost", Given.PodDocument("a", Given.Requesting("1"))));
        Start();
        const string Development =
            """{"used":{"cpu":"1","pods":"1"},"waiting":{"cpu":"2","pods":"2"},"share":"25%","entitlement":"25%","""
            + "\"heldBack\":{\"cpu\":\"2\",\"pods\":\"2\"},";
        await AdvanceUntil(() => StatusOf("development").StartsWith(Development, StringComparison.Ordinal));
        const string Production = """{"used":{"cpu":"3","pods":"3"},"waiting":{},"share":"75%","entitlement":"75%",""";
        await AdvanceUntil(() => StatusOf("production").StartsWith(Production, StringComparison.Ordinal));
        await AdvanceUntil(() => MessageOf(_api.Find<Pod>("try", "build-2")!)
            == "queue \"development\" has reached its limit of cpu: 1500m. It uses 1, and the pod requests 1.");
        await AdvanceUntil(() => MessageOf(_api.Find<Pod>("lost", "a")!)
            == "namespace \"lost\" belongs to queue \"gone\", which does not exist. "
                + "Create the queue, or change the namespace's label controlplane.dev/queue.");

        string StatusOf(string queue) =>
            _api.Find(new(Queue.Resource, null, queue))!.ToDocument()["status"]?.ToJsonString() ?? "";
    }

    [Fact]
    public async Task The_pods_below_a_missing_queue_wait_for_it()
    {
        AddNode("n");
        AddQueue("research", "{}", "first");
        AddQueue("nlp", "{'parent':'research'}", "second");
        AddQueue("speech", "{'parent':'nlp'}", "third");
        _api.Delete(new(Queue.Resource, null, "research"));
        _api.Create(Pod.Resource, Of("third", Given.PodDocument("a", Given.Requesting("1"))));
        Start();
        await AdvanceUntil(() => ReasonOfSpeech() == "ParentMissing"
            && MessageOf(_api.Find<Pod>("third", "a")!)?.Contains("below queue \"research\"") == true);
        AddQueue("research", "{}", "fourth");

        await AdvanceUntil(() => _api.Find<Pod>("third", "a")!.IsBound && ReasonOfSpeech() == "Scheduling");

        string ReasonOfSpeech() => _api.Find(new(Queue.Resource, null, "speech"))!.ToDocument()
            .Items("status", "conditions").Single().Text("reason");
    }

    // As on a real cluster: a non-preempting pod stays pending, and a preempting one evicts the lowest-priority pod.
    [Fact]
    public async Task A_non_preempting_pod_waits_and_a_preempting_one_evicts_the_lowest_priority_pod()
    {
        AddNode("fake-4", cpu: 8);
        AddPriority("polite", 1000, "Never");
        AddPriority("high", 1001);
        AddPod("low", Given.Requesting("6"));
        Start();
        await UntilBound("low");
        AddPod("polite", Given.Requesting("5", "'priorityClassName':'polite'"));
        await _api.Until(() => MessageOf(_api.Find<Pod>("ns", "polite")!), "polite told why it waits");
        Assert.True(_api.Find<Pod>("ns", "low")!.IsAlive);
        AddPod("high", Given.Requesting("5", "'priorityClassName':'high'"));
        await UntilTerminated("low");
        var high = await UntilBound("high");
        Assert.Equal("fake-4", high.Status.NominatedNodeName);
        Assert.Null(_api.Find<Pod>("ns", "low"));
        Assert.False(_api.Find<Pod>("ns", "polite")!.IsBound);
        await UntilEvent("low", "Normal", "Preempted", $"Preempted by pod {high.Metadata.Uid} on node fake-4");
        await UntilEvent("high", "Warning", "FailedScheduling", "0/1 nodes are available: 1 Insufficient cpu.");
    }

    [Fact]
    public async Task Production_reclaims_capacity_from_development_and_both_get_events()
    {
        AddNode("n", cpu: 4);
        AddQueue("production", "{'tier':'production'}", "shop");
        AddQueue("development", "{}", "try");
        for (var pod = 0; pod < 5; pod++)
        {
            _api.Create(Pod.Resource, Of("try", Given.PodDocument($"build-{pod}", Given.Requesting("1"))));
        }

        Start();
        await _api.Until(() => _api.All<Pod>().Count(pod => pod.IsBound) == 4 ? "" : null, "the node is full");
        var last = _api.All<Pod>().Where(pod => pod.IsBound).Max(pod => pod.Metadata.Name)!;
        _api.Create(Pod.Resource, Of("shop", Given.PodDocument("web", Given.Requesting("1"))));
        await AdvanceUntil(() => _api.Find<Pod>("try", last)!.Metadata.IsBeingDeleted);
        Assert.Equal("default-scheduler: preempting to accommodate a pod of queue \"production\"",
            _api.Find<Pod>("try", last)!.Status.Conditions.Find("DisruptionTarget")!.Message);
        _api.Delete(new(Pod.Resource, "try", last), new(GracePeriodSeconds: 0));
        var web = await _api.Until(
            () => _api.Find<Pod>("shop", "web") is { IsBound: true } bound ? bound : null, "web bound");
        await UntilEvent(last, "Normal", "Preempted", $"Preempted by pod {web.Metadata.Uid} on node n: "
            + "queue \"production\" has a higher tier than queue \"development\"");
        _api.Create(Pod.Resource, Of("try", Given.PodDocument("late", Given.Requesting("1"))));
        await AdvanceUntil(() => MessageOf(_api.Find<Pod>("try", "late")!)?.EndsWith(
            "Nothing is preempted: the pods in its way are of a higher tier. "
            + "Raise the guarantee of queue \"development\".") == true);
        Assert.Equal(4, _api.All<Pod>().Count(pod => pod is { IsBound: true, Metadata.IsBeingDeleted: false }));
    }

    [Fact]
    public async Task Disruption_budgets_determine_the_victims()
    {
        AddNode("n", cpu: 2);
        AddPriority("high", 1);
        AddPriority("higher", 2);
        foreach (var app in (string[])["kept", "spare"])
        {
            var pod = Given.PodDocument(app, Given.Requesting("1"), labels: $"{{'app':'{app}'}}");
            _api.Create(Pod.Resource, pod);
        }

        _api.Create(PodDisruptionBudget.Resource, Given.Parse(
            "{'metadata':{'name':'b','namespace':'ns'},'spec':{'selector':{'matchLabels':{'app':'kept'}}},"
            + "'status':{'disruptionsAllowed':0}}"));
        Start();
        await UntilBound("kept");
        await UntilBound("spare");
        AddPod("high", Given.Requesting("1", "'priorityClassName':'high'"));
        await UntilTerminated("spare");
        await UntilBound("high");
        AddPod("higher", Given.Requesting("2", "'priorityClassName':'higher'"));
        await _api.Until(() => MessageOf(_api.Find<Pod>("ns", "higher")!), "higher told why it waits");
        Assert.True(_api.Find<Pod>("ns", "kept")!.IsAlive);
        Assert.True(_api.Find<Pod>("ns", "high")!.IsAlive);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task Two_thousand_pods_are_bound_and_no_node_is_overcommitted()
    {
        for (var node = 0; node < 200; node++) AddNode($"n{node:d3}", cpu: 4);
        // 2,000 pods that request a quarter or half of a core: 750 of 800 cores.
        for (var pod = 0; pod < 2000; pod++) AddPod($"p{pod:d4}", Given.Requesting($"{250 + 250 * (pod % 2)}m"));
        Start();
        await _api.Until(() => _api.All<Pod>().All(pod => pod.IsBound) ? "" : null, "every pod bound");
        var used = _api.All<Pod>().GroupBy(pod => pod.Spec.NodeName).Select(node => node.Sum(pod => PodDemand.Of(pod.Spec)["cpu"])).ToList();
        Assert.All(used, cpuMilli => Assert.InRange(cpuMilli, 1, 4000));
        Assert.Equal(2000, RequestCount("bind"));
    }

    [Fact]
    public async Task Unschedulable_pods_are_reported_once_and_changed_reasons_are_rate_limited()
    {
        AddNode("n", cpu: 1);
        for (var pod = 0; pod < 150; pod++) AddPod($"p{pod:d3}", Given.Requesting("2"));
        Start();
        for (var pod = 0; pod < 150; pod++) await UntilRejected($"p{pod:d3}",
            "0/1 nodes are available: 1 Insufficient cpu. "
            + "It would run on n with cpu 1 (requests 2, the largest node has 1). It fits no node, even an empty one.");
        for (var node = 0; node < 3; node++)
        {
            AddNode($"m{node}", cpu: 1);
            // A binding proves that the loop has seen the node. It may have seen the pod first and reported it as
            // pending too.
            AddPod($"small{node}", Given.Requesting("1"));
            await UntilBound($"small{node}");
        }

        Assert.Equal(150, RequestCount("patch status of pods/ns/p"));
        // Nothing else changes, so the timer must trigger the update.
        await AdvanceUntil(() => _api.All<Pod>().Count(pod =>
            MessageOf(pod)?.StartsWith("0/4 nodes are available: 4 Insufficient cpu.") == true) == 150);
        Assert.Equal(300, RequestCount("patch status of pods/ns/p"));
    }

    [Fact]
    public async Task A_resize_frees_capacity_for_a_pending_pod()
    {
        AddNode("n", cpu: 4);
        Start();
        AddPod("large", Given.Requesting("4"));
        await UntilBound("large");
        AddPod("next", Given.Requesting("3"));
        await _api.Until(() => MessageOf(_api.Find<Pod>("ns", "next")!), "next does not fit");
        var resized = _api.Find(new(Pod.Resource, "ns", "large"))!.ToDocument();
        resized["spec"]!["containers"]![0]!["resources"]!["requests"]!["cpu"] = "1";
        var spec = new JsonObject { ["containers"] = resized["spec"]!["containers"]!.DeepClone() };
        _api.Patch(new(Pod.Resource, "ns", "large"), new() { ["spec"] = spec }, "resize");
        await UntilBound("next");
    }

    private void Start()
    {
        var informers = new InformerSet(_api, _time, NullLogger.Instance);
        var events = new EventRecorder(_api, _time, NullLogger.Instance);
        var loop = new SchedulingLoop(new(_api, informers, events, _time, NullLogger.Instance));
        _running = Task.WhenAll(informers.RunAsync(_stop.Token), events.RunAsync(_stop.Token), loop.RunAsync(_stop.Token));
    }

    private void AddNode(string name, int cpu = 4) => _api.Create(Node.Resource, Given.NodeDocument(name, cpu));

    private static JsonObject Of(string @namespace, JsonObject pod)
    {
        pod["metadata"]!["namespace"] = @namespace;
        return pod;
    }

    private void AddQueue(string name, string spec, string @namespace)
    {
        _api.Create(Queue.Resource,
            new() { ["metadata"] = new JsonObject { ["name"] = name }, ["spec"] = Given.Parse(spec) });
        _api.Create(Namespace.Resource, Given.NamespaceDocument(@namespace, name));
    }

    private void AddPriority(string name, int value, string preemption = "PreemptLowerPriority") => _api.Create(
        PriorityClass.Resource,
        Given.Parse($"{{'metadata':{{'name':'{name}'}},'value':{value},'preemptionPolicy':'{preemption}'}}"));

    private void AddPod(string name, string spec) => _api.Create(Pod.Resource, Given.PodDocument(name, spec));

    private void Patch(string pod, JsonObject patch) => _api.Patch(new(Pod.Resource, "ns", pod), patch);

    private Task<Pod> UntilBound(string pod) => _api.Until(() => _api.Find<Pod>("ns", pod) is { IsBound: true } bound ? bound : null, $"{pod} bound");

    private Task<Pod> UntilRejected(string pod, string message) => _api.Until(
        () => _api.Find<Pod>("ns", pod) is { } found && MessageOf(found) == message && found.Status.Conditions.Find("PodScheduled") is { Status: "False", Reason: "Unschedulable" } ? found : null,
        $"{pod}: {message}");

    private Task<Event> UntilEvent(string pod, string type, string reason, string message) => _api.Until(
        () => _api.All<Event>().FirstOrDefault(reported => reported.InvolvedObject.Name == pod
            && reported.Type == type && reported.Reason == reason && reported.Message == message),
        $"event {type} {reason} of {pod}: {message}");

    /// <summary>Waits until a pod is terminating and removes it, as its agent would.</summary>
    private async Task UntilTerminated(string pod)
    {
        await _api.Until(
            () => _api.Find<Pod>("ns", pod) is { Metadata.IsBeingDeleted: true } found ? found : null, $"{pod} stopped");
        _api.Delete(new(Pod.Resource, "ns", pod), new(GracePeriodSeconds: 0));
    }

    private Task<string> UntilRequested(string words, int count) =>
        _api.Until(() => RequestCount(words) >= count ? "" : null, $"asked: {words}");

    /// <summary>Advances the clock by one retry interval at a time until a condition holds.</summary>
    private Task AdvanceUntil(Func<bool> holds) =>
        Eventually.StepUntilAsync(() => _time.Advance(TimeSpan.FromMilliseconds(250)), holds, () => _api.Dump());

    private int RequestCount(string words) =>
        _api.AttemptedWrites.Count(asked => asked.StartsWith(words, StringComparison.Ordinal));

    private static string? MessageOf(Pod pod) => pod.Status.Conditions.Find("PodScheduled")?.Message;
}
