using System.Text;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Harness;
using ControlPlane.Mesos.Http;
using ControlPlane.Mesos.Protocol;
using ControlPlane.Mesos.Sessions;
using ControlPlane.Tests.Controllers.Scheduling;
using CsCheck;
using Google.Protobuf;

namespace ControlPlane.Tests.Mesos;

public sealed class MesosMasterTests : IAsyncDisposable
{
    private const string Sleep = "'command':{'value':'sleep 9'}";
    private const string Exited =
        "{'terminated':{'startedAt':'2025-01-01T00:00:00Z','finishedAt':'2025-01-01T00:00:01Z'";

    private readonly OfferCluster _cluster = new();
    private readonly CancellationTokenSource _deadline = TestTimeout.CreateSource();
    private readonly MesosPrincipal _user;
    private MesosMaster _master = null!;
    private MesosSession _session = null!;
    private IAsyncEnumerator<Event>? _events;
    private Id? _id;

    public MesosMasterTests()
    {
        _user = new("system:serviceaccount:ns:a", _cluster.Api, (_, _, place) => place != "secret");
        _cluster.AddNode("n", 4);
        _cluster.Start(context => _master = new(context));
    }

    public async ValueTask DisposeAsync()
    {
        if (_events is not null) await _events.DisposeAsync();
        await _cluster.DisposeAsync();
        _deadline.Dispose();
    }

    [Fact]
    public async Task Updates_are_repeated_in_order_by_a_new_leader_until_they_are_acknowledged()
    {
        await LaunchAsync(TaskOf("t", Sleep));
        Report("Succeeded", Exited + ",'exitCode':0}}");
        _cluster.Api.Delete(_cluster.Api.All(Pod.Resource)[0].Key);
        foreach (var state in (TaskState[])[TaskState.TaskRunning, TaskState.TaskFinished])
        {
            var first = await UpdateAsync();
            await _cluster.StopAsync();
            _cluster.Start(context => _master = new(context));
            await SubscribeAsync();
            Assert.Equal(first, await AcknowledgeNextAsync());
            Assert.Equal(state, first.State);
        }

        Assert.Empty(_cluster.Api.All<Pod>());
    }

    [Theory]
    [InlineData("bad", "'executor':{}", "custom executors are not supported")]
    [InlineData("bad", Sleep + ",'container':{'volumes':[{}]}", "container.volumes")]
    [InlineData("bad", "'command':{'value':'x','uris':[{}]}", "command.uris")]
    [InlineData("bad", "'command':{}", "command.value is required")]
    [InlineData("bad", Sleep + ",'resources':[{'name':'mem','role':'r'}]", "reservations")]
    [InlineData("bad", Sleep + ",'resources':[{'name':'mem'}]", "not offered in this form")]
    [InlineData("bad", Sleep + ",'resources':[{'name':'mem','scalar':{'value':'NaN'}}]", "not offered in this form")]
    [InlineData("bad", Sleep + ",'resources':[{'name':'mem','scalar':{'value':1e6}}]", "the offer has 8Gi")]
    [InlineData("bad", Sleep + ",'health_check':{'tcp':{'port':1},'timeout_seconds':-1}", "must be 0 or more")]
    [InlineData("good", Sleep, "is in use")]
    public async Task An_invalid_task_gets_an_error_and_the_others_start(string id, string fields, string message)
    {
        await LaunchAsync(TaskOf("good", Sleep), TaskOf(id, fields));
        var update = await UpdateAsync();
        Assert.Equal((id, TaskState.TaskError, false), (update.TaskId.Value, update.State, update.HasUuid));
        Assert.Contains(message, update.Message);
        Assert.StartsWith("good-", Assert.Single(_cluster.Api.All<Pod>()).Metadata.Name);
    }

    [Fact]
    public async Task A_Docker_task_keeps_its_image_ports_and_literal_arguments()
    {
        await LaunchAsync(TaskOf("Web/1", """
            'command':{'shell':false,'arguments':['$(HOME)']},'health_check':{'http':{'port':80}},
            'container':{'docker':{'image':'nginx','network':'BRIDGE',
              'port_mappings':[{'host_port':19003,'container_port':80}]}}
            """));
        var container = _cluster.Api.All<Pod>()[0].Spec.Containers[0];
        Assert.Equal(("nginx", 0, "$$(HOME)"), (container.Image, container.Command.Length, container.Args[0]));
        Assert.Equal((19003, 80), (container.Ports[0].HostPort, container.LivenessProbe!.HttpGet!.Port.Number));

        Report("Pending", "{'waiting':{'reason':'ErrImagePull'}}");
        Assert.Equal(Reason.ContainerLaunchFailed, (await AcknowledgeNextAsync()).Reason);
        Assert.True(_cluster.Api.All<Pod>()[0].Metadata.IsBeingDeleted);
    }

    [Fact]
    public async Task Each_change_of_health_is_reported_and_a_task_that_fails_its_check_is_killed()
    {
        await LaunchAsync(TaskOf("t", Sleep + """
            ,'health_check':{'timeout_seconds':0,
              'command':{'value':'test $A','environment':{'variables':[{'name':'A','value':'1'}]}}}
            """));
        var probe = _cluster.Api.All<Pod>()[0].Spec.Containers[0].LivenessProbe!;
        Assert.Equal(int.MaxValue, probe.TimeoutSeconds);
        Assert.Equal("env -- A=1 /bin/sh -c test $$A", string.Join(' ', probe.Exec!.Command));
        Report("Running", "{'running':{}},'started':false,'ready':false");
        List<TaskUpdate> updates = [await AcknowledgeNextAsync()];
        foreach (var ready in (string[])["false", "true", "false"])
        {
            Report("Running", "{'running':{}},'started':true,'ready':" + ready);
            updates.Add(await AcknowledgeNextAsync());
        }

        Report("Succeeded", Exited + ",'exitCode':0,'reason':'Unhealthy'}}");
        updates.Add(await AcknowledgeNextAsync());
        Assert.Equal(["TaskRunning ", "TaskRunning False", "TaskRunning True", "TaskRunning False", "TaskKilled False"],
            updates.Select(update => $"{update.State} {(update.HasHealthy ? update.Healthy : null)}"));
        Assert.Distinct(updates.Select(update => update.Uuid));
    }

    [Theory]
    [InlineData("", MesosCodec.Json)]
    [InlineData("*/*", MesosCodec.Json)]
    [InlineData("application/x-protobuf, application/json", MesosCodec.Json)]
    [InlineData("application/x-protobuf, */*;q=0.1", MesosCodec.Protobuf)]
    [InlineData("*/*, Application/X-Protobuf", MesosCodec.Protobuf)]
    [InlineData("application/json;q=0, application/*", MesosCodec.Protobuf)]
    [InlineData("text/*", null)]
    [InlineData("application/json;q=0", null)]
    public void The_stream_has_the_media_type_that_the_client_prefers(string accept, string? expected)
    {
        if (expected is not null) Assert.Equal(expected, MesosCodec.Negotiate(accept));
        else Assert.Equal(406, Assert.Throws<ApiException>(() => MesosCodec.Negotiate(accept)).Status.Code);
    }

    [Fact]
    public async Task A_failed_task_stops_its_group()
    {
        await AcceptAsync("{'type':'LAUNCH_GROUP','launch_group':{'executor':{'type':'DEFAULT'},"
            + $"'task_group':{{'tasks':[{TaskOf("a", Sleep)},{TaskOf("b", Sleep)}]}}}}}}");
        Report("Running", "{'running':{}}", Exited + ",'exitCode':3}}");
        TaskUpdate[] updates =
            [await AcknowledgeNextAsync(), await AcknowledgeNextAsync(), await AcknowledgeNextAsync()];
        Assert.True(_cluster.Api.All<Pod>()[0].Metadata.IsBeingDeleted);
        _cluster.Api.Delete(_cluster.Api.All(Pod.Resource)[0].Key, new(GracePeriodSeconds: 0));
        Assert.Equal(["a TaskRunning", "b TaskRunning", "b TaskFailed", "a TaskKilled"],
            updates.Append(await AcknowledgeNextAsync()).Select(update => $"{update.TaskId.Value} {update.State}"));
        Assert.Empty(_cluster.Api.All<Pod>());
    }

    [Fact]
    public async Task A_reservation_is_rejected_and_a_pod_rescinds_the_offer()
    {
        var error = await Assert.ThrowsAsync<ApiException>(() => AcceptAsync("{'type':'RESERVE'}"));
        Assert.Contains("there are no reservations", error.Message);
        var offer = await _cluster.OfferAsync(_session.Cache.Key.Name);
        _cluster.AddPod("p", 1);
        Assert.Equal(offer.Metadata.Name, (await NextAsync(EventType.Rescind)).Rescind.OfferId.Value);
    }

    [Fact]
    public async Task A_role_selects_a_queue_that_the_account_may_use_and_a_framework_has_one_principal()
    {
        _cluster.AddQueue("secret");
        _cluster.AddQueue("batch");
        Assert.Contains(
            "cannot use role", (await Assert.ThrowsAsync<ApiException>(() => SubscribeAsync("secret"))).Message);
        await SubscribeAsync("batch");
        Assert.Equal("batch", Assert.Single(_cluster.Api.All<Framework>()).Metadata.Namespace);

        var other = _user with { Name = "system:serviceaccount:ns:b" };
        var takeover = await Assert.ThrowsAsync<ApiException>(() => SubscribeAsync("batch", other));
        Assert.Contains("another principal", takeover.Message);
        var teardown = new Call { FrameworkId = _id, Type = CallType.Teardown };
        await Assert.ThrowsAsync<ApiException>(() => _master.CallAsync(other, teardown, _session.StreamId, default));
        await Assert.ThrowsAsync<ApiException>(() => _master.CallAsync(_user, teardown, "stale", default));
    }

    [Fact]
    public async Task A_framework_with_the_capability_gets_revocable_resources_after_declining_the_regular_ones()
    {
        _cluster.AddPod("web", 3);
        await _cluster.BoundAsync("web");
        _cluster.Report("n", 2);
        await SubscribeAsync(capabilities: "{'type':'PARTITION_AWARE'},{'type':'REVOCABLE_RESOURCES'}");
        var regular = (await NextAsync(EventType.Offers)).Offers.Offers[0];
        Assert.All(regular.Resources, resource => Assert.Null(resource.Revocable));
        await CallAsync(
            Parse($"{{'type':'DECLINE','decline':{{'offer_ids':[{regular.Id}],'filters':{{'refuse_seconds':0}}}}}}"));

        var offer = (await NextAsync(EventType.Offers)).Offers.Offers[0];
        Assert.Equal([("cpus", 3), ("mem", 8192)],
            offer.Resources.Where(one => one.Revocable is not null).Select(one => (one.Name, one.Scalar.Value)));
        var launch = Launch(TaskOf("good", Sleep).Replace("'cpus'", "'cpus','revocable':{}"), TaskOf("bad", Sleep));
        await CallAsync(Parse($"{{'type':'ACCEPT','accept':{{'offer_ids':[{offer.Id}],'operations':[{launch}]}}}}"));
        Assert.Contains("must be revocable", (await UpdateAsync()).Message);
        Assert.StartsWith("good", Assert.Single(_cluster.Api.All<Pod>(), Reclaiming.IsRevocable).Metadata.Name);
        _cluster.Api.Patch(
            _cluster.Api.All(Pod.Resource)[0].Key, Given.Parse("{'status':{'phase':'Failed','reason':'Evicted'}}"));
        Assert.Equal(Reason.ContainerPreempted, (await UpdateAsync()).Reason);

        await SubscribeAsync();
        Assert.False(Assert.Single(_cluster.Api.All<Framework>()).Spec.Revocable);
    }

    [Fact]
    public async Task A_disconnected_framework_loses_its_offers_and_is_removed_after_its_failover_timeout()
    {
        await SubscribeAsync();
        await NextAsync(EventType.Offers);
        _master.Disconnect(_session);
        await _cluster.UntilAsync(() => _cluster.Api.All<Offer>().Count == 0, "no offers");
        Assert.Single(_cluster.Api.All<Framework>());
        _cluster.IsClockRunning = true;
        await _cluster.UntilAsync(() => _cluster.Api.All<Framework>().Count == 0, "it is removed");
        Assert.True((await Assert.ThrowsAsync<ApiException>(() => SubscribeAsync())).IsNotFound);
    }

    [Theory]
    [InlineData(MesosCodec.Json)]
    [InlineData(MesosCodec.Protobuf)]
    public void A_corrupted_call_is_decoded_or_rejected(string mediaType)
    {
        var call = Parse($"{{'type':'ACCEPT','accept':{{'operations':[{Launch(TaskOf("t", Sleep))}]}}}}");
        var bytes = mediaType == MesosCodec.Json ? Encoding.UTF8.GetBytes($"{call}") : call.ToByteArray();
        Gen.Select(Gen.Int[0, bytes.Length - 1], Gen.Byte).ForAll((at, value) =>
        {
            var error =
                Record.Exception(() => MesosCodec.Decode([.. bytes[..at], value, .. bytes[(at + 1)..]], mediaType));
            Assert.True(error is null or ApiException { Status.Code: 400 }, $"{error}");
        }, cases: 500);
    }

    private static Call Parse(string json) =>
        MesosCodec.Decode(Encoding.UTF8.GetBytes(json.Replace('\'', '"')), MesosCodec.Json);

    private static string TaskOf(string id, string fields) => $$"""
        {'task_id':{'value':'{{id}}'},'agent_id':{'value':'n'},
         'resources':[{'name':'cpus','scalar':{'value':1} }], {{fields}} }
        """;

    private static string Launch(params string[] tasks) =>
        $"{{'type':'LAUNCH','launch':{{'task_infos':[{string.Join(',', tasks)}]}}}}";

    private Task LaunchAsync(params string[] tasks) => AcceptAsync(Launch(tasks));

    private async Task AcceptAsync(string operation)
    {
        await SubscribeAsync();
        var offer = (await NextAsync(EventType.Offers)).Offers.Offers[0];
        await CallAsync(Parse($"{{'type':'ACCEPT','accept':{{'offer_ids':[{offer.Id}],'operations':[{operation}]}}}}"));
    }

    private async Task SubscribeAsync(string role = "*", MesosPrincipal? user = null, string capabilities = "")
    {
        var subscribe = new Subscribe { FrameworkInfo = new() { Id = _id, Role = role, FailoverTimeout = 3 } };
        subscribe.MergeFrom(Parse(
            $"{{'type':'SUBSCRIBE','subscribe':{{'framework_info':{{'capabilities':[{capabilities}]}}}}}}").Subscribe);
        _session = await _master.SubscribeAsync(user ?? _user, new() { Subscribe = subscribe }, _deadline.Token);
        if (_events is not null) await _events.DisposeAsync();
        _events = _session.Events.ReadAsync(_deadline.Token).GetAsyncEnumerator();
        _id = (await NextAsync(EventType.Subscribed)).Subscribed.FrameworkId;
    }

    private Task CallAsync(Call call) =>
        _master.CallAsync(_user, new(call) { FrameworkId = _id }, _session.StreamId, _deadline.Token);

    private async Task<Event> NextAsync(EventType type)
    {
        do Assert.True(await _events!.MoveNextAsync());
        while (_events.Current.Type != type);
        return _events.Current;
    }

    private async Task<TaskUpdate> UpdateAsync() => (await NextAsync(EventType.Update)).Update.Status;

    private async Task<TaskUpdate> AcknowledgeNextAsync()
    {
        var update = await UpdateAsync();
        await CallAsync(
            new() { Type = CallType.Acknowledge, Acknowledge = new() { TaskId = update.TaskId, Uuid = update.Uuid } });
        return update;
    }

    private void Report(string phase, params string[] states)
    {
        var containers =
            string.Join(',', states.Select((state, index) => $"{{'name':'task-{index}','state':{state}}}"));
        _cluster.Api.Patch(_cluster.Api.All(Pod.Resource)[0].Key,
            Given.Parse($"{{'status':{{'phase':'{phase}','containerStatuses':[{containers}]}}}}"));
    }
}
