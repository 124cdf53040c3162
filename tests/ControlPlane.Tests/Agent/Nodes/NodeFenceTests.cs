using System.Collections.Immutable;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Harness;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Agent.Nodes;

/// <summary>Agents with one agent ID and one node name, on hosts that are copies of each other.</summary>
public sealed class NodeFenceTests : IAsyncDisposable
{
    private const string Original = "192.0.2.1", Other = "192.0.2.2";

    private readonly TestApi _api = new();
    private readonly Scratch _scratch = new();
    private readonly List<Host> _running = [];

    private Node Stored => _api.All<Node>()[0];

    public async ValueTask DisposeAsync()
    {
        foreach (var host in _running.ToList()) await StopAsync(host);
        _scratch.Dispose();
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task A_copy_changes_nothing_of_a_node_that_has_volumes_or_a_live_agent(bool hasVolumes, bool isUp)
    {
        var original = await RegisterAsync("original", Original, hasVolumes);
        if (!isUp) await StopAsync(original);
        var copy = Start(CopyOf("original"), Original, isOnLink: false);

        await Eventually.UntilAsync(() => _api.All<Event>().Count > 0, () => "a warning");
        Assert.Contains($"{Original}, ", _api.All<Event>()[0].Message);
        Assert.Contains($" at {copy.Fence.Address.Actual}", _api.All<Event>()[0].Message);
        Assert.True(copy.Fence.IsClosed);
        Assert.False(copy.Updater.WhenAccepted.IsCompleted);
        Assert.Equal(original.Fence.Instance, Stored.Metadata.Annotations![Node.InstanceAnnotation]);
        Assert.True(Stored.IsReady);
    }

    [Fact]
    public async Task A_copy_that_took_a_node_without_volumes_yields_to_the_host_with_its_address()
    {
        await StopAsync(await RegisterAsync("original", Original, hasVolumes: false));
        var copy = Start(CopyOf("original"), Original, isOnLink: false);
        await copy.Updater.WhenRegistered.OrTimeoutAsync();

        var original = Start("original", Original, isOnLink: true);
        Assert.Contains("has a running agent", await copy.Fence.WhenLost.OrTimeoutAsync());
        await Eventually.UntilAsync(() => Stored.IsReady, () => "a ready node");
        Assert.False(original.Fence.WhenLost.IsCompleted);
    }

    [Fact]
    public async Task A_changed_flag_moves_a_node_with_volumes_and_the_former_host_cannot_take_it_back()
    {
        await StopAsync(await RegisterAsync("original", Original, hasVolumes: true));
        var moved = Start(CopyOf("original"), Other, isOnLink: true);
        await moved.Updater.WhenRegistered.OrTimeoutAsync();
        await StopAsync(moved);

        var former = Start("original", Original, isOnLink: true);
        await Eventually.UntilAsync(() => former.Fence.IsClosed, () => "a rejection");
        Assert.Equal(Other, Stored.InternalAddress);
    }

    [Fact]
    public async Task A_host_at_another_address_takes_a_node_with_external_volumes_that_is_out_of_service()
    {
        await StopAsync(await RegisterAsync("original", Original, hasVolumes: true));
        _api.Patch(new(Node.Resource, null, "n1"),
            RuntimeNode.Parse($"spec: {{taints: [{{key: {Node.OutOfServiceTaint}, effect: NoExecute}}]}}"));

        var successor = await RegisterAsync("successor", Other, hasVolumes: false);
        Assert.Equal(successor.Fence.Instance, Stored.Metadata.Annotations![Node.InstanceAnnotation]);
    }

    [Fact]
    public async Task A_running_agent_claims_its_node_again_if_the_recorded_one_does_not_respond()
    {
        var host = await RegisterAsync("original", Original, hasVolumes: true);
        _api.Patch(new(Node.Resource, null, "n1"),
            RuntimeNode.Parse($"metadata: {{annotations: {{{Node.InstanceAnnotation}: from-a-backup}}}}"));
        await Eventually.UntilAsync(
            () => Stored.Metadata.Annotations![Node.InstanceAnnotation] == host.Fence.Instance, () => "the claim");
        Assert.False(host.Fence.WhenLost.IsCompleted);
    }

    [Fact]
    public async Task A_running_agent_yields_to_a_successor_that_has_volumes_and_misses_a_ping()
    {
        var host = await RegisterAsync("original", Original, hasVolumes: true);
        var claim = $"{Node.AgentAnnotation}: agent-2, {Node.InstanceAnnotation}: successor";
        _api.Patch(new(Node.Resource, null, "n1"), RuntimeNode.Parse($"metadata: {{annotations: {{{claim}}}}}"));

        Assert.Contains("is in use by another agent", await host.Fence.WhenLost.OrTimeoutAsync());
        Assert.Equal("agent-2", Stored.Metadata.Annotations![Node.AgentAnnotation]);
    }

    [Fact]
    public async Task A_moved_agent_is_accepted_after_a_restore_once_the_annotation_in_its_error_is_removed()
    {
        await StopAsync(await RegisterAsync("original", Original, hasVolumes: true));
        Directory.CreateDirectory(_scratch["moved"]);
        File.WriteAllText(_scratch["moved/held-address"], Other);
        var moved = Start("moved", Other, isOnLink: true, hasVolumes: true);
        await Eventually.UntilAsync(() => _api.All<Event>().Count > 0, () => "a warning");
        Assert.Contains($"kubectl annotate node n1 {Node.HeldAddressAnnotation}-", _api.All<Event>()[0].Message);

        _api.Patch(new(Node.Resource, null, "n1"),
            RuntimeNode.Parse($"metadata: {{annotations: {{{Node.HeldAddressAnnotation}: null}}}}"));
        await moved.Updater.WhenRegistered.OrTimeoutAsync();
        Assert.Equal(Other, Stored.InternalAddress);
    }

    [Fact]
    public async Task A_node_is_not_ready_while_its_host_lacks_the_address()
    {
        var host = await RegisterAsync("original", Original, hasVolumes: true);
        host.IsOnLink = false;
        await Eventually.UntilAsync(() => !Stored.IsReady, () => "a node that is not ready");
        Assert.Contains($"has lost the address {Original}", Stored.Status.Conditions.Find("Ready")!.Message);
        Assert.Equal(NodeTaints.Unreachable, NodeTaints.ReadinessTaintOf(Stored.Status.Conditions));

        host.IsOnLink = true;
        await Eventually.UntilAsync(() => Stored.IsReady, () => "a ready node");
    }

    [Fact]
    public async Task A_node_behind_NAT_stays_ready()
    {
        var host = Start("original", Original, isOnLink: false);
        await host.Updater.WhenRegistered.OrTimeoutAsync();
        var before = Renewals();
        await Eventually.UntilAsync(() => Renewals() > before + 2, () => "renewals");
        Assert.True(Stored.IsReady);

        int Renewals() => _api.AttemptedWrites.Count(write => write.Contains("leases/"));
    }

    private string CopyOf(string directory)
    {
        Directory.CreateDirectory(_scratch["copy"]);
        File.Copy(_scratch[$"{directory}/held-address"], _scratch["copy/held-address"]);
        return "copy";
    }

    private async Task<Host> RegisterAsync(string directory, string address, bool hasVolumes)
    {
        var host = Start(directory, address, isOnLink: true, hasVolumes);
        await host.Updater.WhenRegistered.OrTimeoutAsync();
        return host;
    }

    private Host Start(string directory, string address, bool isOnLink, bool hasVolumes = false)
    {
        var host = new Host { IsOnLink = isOnLink };
        var data = Directory.CreateDirectory(_scratch[directory]).FullName;
        var hostAddress = new HostAddress(data, address, isConfigured: true, () => host.IsOnLink);
        host.Fence = new NodeFence(_api, hostAddress, TimeProvider.System)
        {
            PingAsync = (_, _) => Task.FromResult(LiveInstances()),
        };
        var identity = new NodeIdentity("n1", address, NodeCapacity.SimulatedDefault, new(),
            ImmutableDictionary<string, string>.Empty)
        {
            VolumesInUse = () => hasVolumes ? ["disk"] : [],
        };
        var options = new NodeStatusUpdaterOptions("agent-1", TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(5),
            NullLogger.Instance, Random.Shared)
        {
            Fence = host.Fence,
        };
        host.Updater = new NodeStatusUpdater(_api, TimeProvider.System, options, [identity], () => default, _ => { });
        lock (_running) _running.Add(host);
        host.Updater.Start();
        return host;
    }

    // An agent opens its stream once it is accepted.
    private List<string> LiveInstances()
    {
        lock (_running)
        {
            return [.. _running.Where(one => one.Updater.WhenAccepted.IsCompleted).Select(one => one.Fence.Instance)];
        }
    }

    private async Task StopAsync(Host host)
    {
        lock (_running) _running.Remove(host);
        await host.Updater.DisposeAsync();
    }

    private sealed class Host
    {
        public bool IsOnLink { get; set; }

        public NodeFence Fence { get; set; } = null!;

        public NodeStatusUpdater Updater { get; set; } = null!;
    }
}
