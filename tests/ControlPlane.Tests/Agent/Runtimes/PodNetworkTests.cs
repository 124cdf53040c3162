using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Runtimes;

/// <summary>Tests connectivity between real containers, this host and an external host.</summary>
[Collection(ImageSupport.OneAtATime)]
public sealed class PodNetworkTests : IAsyncLifetime
{
    // The server needs no modules, so the binary alone is an image. It responds with its name and the client's address.
    private const string Server =
        """
        socket(S, 2, 1, 6); setsockopt(S, 1, 2, pack("i", 1));
        bind(S, pack("S n a4 x8", 2, $ENV{PORT} || 80, $ENV{ONLY} ? "\x7f\0\0\1" : "\0" x 4)) or die "bind: $!\n";
        listen(S, 9);
        while ($from = accept(C, S)) {
            sysread(C, $request, 4096);
            exit if $request =~ /^EXIT/;
            syswrite(C, "HTTP/1.0 200 OK\r\n\r\n$ENV{HOSTNAME} " . join(".", unpack("x4 C4", $from)));
            close(C);
        }
        """;

    private const string Client =
        """
        for (@ARGV) {
            ($address, $port) = split(":");
            socket(S, 2, 1, 6);
            if (!connect(S, pack("S n C4 x8", 2, $port, split(/\./, $address)))) { print "$!\n"; next }
            syswrite(S, "GET / HTTP/1.0\r\n\r\n");
            $answer = ""; 1 while sysread(S, $answer, 4096, length($answer));
            print((split("\r\n\r\n", $answer))[1], "\n");
        }
        """;

    private readonly FakeRegistry _registry = new();
    private IAsyncDisposable? _server;
    private string _image = "";

    public async ValueTask InitializeAsync()
    {
        if (ImageSupport.Missing() is { } missing) Assert.Skip(missing);
        if (!File.Exists("/usr/bin/perl")) Assert.Skip("perl is missing, which serves and asks in the containers");
        if (new PodNetworks().UnsupportedReason is { } why)
        {
            Assert.Skip($"this machine cannot give pods networks: {why}");
        }

        _registry.Add("team/web:1", TestImage.Of(new() { ["Entrypoint"] = new JsonArray("perl", "-e") },
            [TestImage.Binaries("perl")], TestImage.Gzip));
        (_server, var address) = await _registry.ServeAsync();
        _image = $"{address}/team/web:1";
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null) await _server.DisposeAsync();
        _registry.Dispose();
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task Web_servers_on_the_same_port_reach_each_other_and_external_hosts()
    {
        await using var agent = await StartAsync();
        agent.Api.AddPod("a", PodOf(Server, WithProbe));
        agent.Api.AddPod("b", PodOf(Server, main =>
        {
            WithProbe(main);
            main["ports"] = new JsonArray(new JsonObject { ["containerPort"] = 80, ["hostPort"] = 8_043 });
        }));
        agent.Api.AddPod("hidden", PodOf(Server, main => main["env"] = Variables(("ONLY", "1"), ("PORT", "81"))));
        var a = await ReadyAsync(agent, "a");
        var b = await ReadyAsync(agent, "b");
        await agent.UntilAsync("hidden", "Running");
        var range = IPNetwork.Parse(agent.Api.Find<Node>(null, "n1")!.Spec.PodCIDR!);
        Assert.True(range.Contains(IPAddress.Parse(a)) && range.Contains(IPAddress.Parse(b)) && a != b);

        // An external host, outside the cluster's ranges and with no route to pods.
        var directory = Path.Combine(agent.Data, "beyond");
        var beyond = new PodNetworks().Create(directory, IPNetwork.Parse("198.51.100.0/24"));
        using var listener = NetworkThread.Run(() => ListenIn(beyond));
        var asked = RespondOnceAsync(listener);
        agent.Api.AddPod("client", PodOf(Client, null, null, $"{a}:80", $"{b}:80", $"{beyond.Address}:80"));
        await agent.UntilAsync("client", "Succeeded");
        var own = (string)agent.Pod("client")!["status"]!["podIP"]!;
        Assert.Equal($"a {own}\nb {own}\nbeyond\n", agent.Log("client"));
        await UntilAsync(() => asked.IsCompleted, () => "nothing was asked beyond");
        Assert.False(range.Contains(await asked));

        // A pod on this node sees the external client's address.
        using (var outside = beyond.OpenSocket())
        {
            await outside.ConnectAsync(await asked, 8_043);
            await outside.SendAsync("GET / HTTP/1.0\r\n\r\n"u8.ToArray());
            using var response = new StreamReader(new NetworkStream(outside));
            Assert.EndsWith($"b {beyond.Address}", await response.ReadToEndAsync());
        }

        PodNetworks.Remove(directory);

        // From the host: a pod's address, its host port, and that port on loopback.
        Assert.StartsWith("b ", await RequestAsync("127.0.0.1", 8_043));

        // The source address is one that the host has even when offline.
        Assert.Equal($"a {range.BaseAddress}", await RequestAsync(a, 80));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_pod_keeps_its_address_across_container_and_agent_restarts()
    {
        var data = Directory.CreateTempSubdirectory("agent-").FullName;
        var api = new InMemory.TestApi();
        var first = await StartAsync(api, data);
        api.AddPod("a", PodOf(Server, WithProbe, spec =>
        {
            spec["restartPolicy"] = "Always";
            spec["initContainers"] = new JsonArray(new JsonObject
            {
                ["name"] = "before",
                ["image"] = _image,
                ["args"] = new JsonArray("print $ENV{OWN}"),
                ["env"] = new JsonArray(new JsonObject
                {
                    ["name"] = "OWN",
                    ["valueFrom"] = new JsonObject { ["fieldRef"] = new JsonObject { ["fieldPath"] = "status.podIP" } },
                }),
            });
        }));
        var address = await ReadyAsync(first, "a");
        Assert.Equal(address, first.Log("a", container: "before"));
        await first.Host.DisposeAsync();

        await using var second = await StartAsync(api, data);
        await RequestAsync(address, 80, "EXIT");
        await second.UntilAsync("a", status => (int?)status["containerStatuses"]?[0]?["restartCount"] == 1
            && second.Api.Find<Pod>("default", "a")!.IsReady, "restarted");
        Assert.Equal(address, (string?)second.Pod("a")!["status"]!["podIP"]);
        Assert.StartsWith("a ", await RequestAsync(address, 80));
        var link = PodNetworks.LinkOf($"{data}/pods/{second.Pod("a")!["metadata"]!["uid"]}/network");
        Assert.NotEqual(0, NetworkSyscalls.FindLink(link));
        api.DeletePod("a", 0);
        await UntilAsync(() => NetworkSyscalls.FindLink(link) == 0, () => $"{link} is left; {second.Dump("a")}");
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_service_routes_to_ready_pods()
    {
        const int nodePort = 30_743;
        await using var agent = await StartAsync();
        agent.Api.AddPod("a", PodOf(Server, WithProbe));
        agent.Api.AddPod("b", PodOf(Server, WithProbe));
        var a = await ReadyAsync(agent, "a");
        var b = await ReadyAsync(agent, "b");
        var service = agent.Api.Create(Service.Resource, new()
        {
            ["metadata"] = new JsonObject { ["name"] = "web", ["namespace"] = "default" },
            ["spec"] = new JsonObject
            {
                ["type"] = "NodePort",
                ["ports"] = new JsonArray(new JsonObject { ["port"] = 8080, ["nodePort"] = nodePort }),
            },
        }).As<Service>();
        var slice = agent.Api.Create(EndpointSlice.Resource, new()
        {
            ["metadata"] = new JsonObject
            {
                ["name"] = "web-1",
                ["namespace"] = "default",
                ["labels"] = new JsonObject { ["kubernetes.io/service-name"] = "web" },
            },
            ["addressType"] = "IPv4",
            ["ports"] = new JsonArray(new JsonObject { ["name"] = "", ["port"] = 80 }),
            ["endpoints"] = new JsonArray(Endpoint(a, isReady: true), Endpoint(b, isReady: false)),
        });
        await UntilResponseAsync("a ", nodePort);
        var address = $"{service.Spec.ClusterIP}:8080";
        agent.Api.AddPod("client", PodOf(Client, null, null, address, address));
        await agent.UntilAsync("client", "Succeeded");
        var own = (string)agent.Pod("client")!["status"]!["podIP"]!;
        Assert.Equal($"a {own}\na {own}\n", agent.Log("client"));

        // Hairpin: without masquerading, a pod that reaches itself through a Service would reply to itself.
        using (var inside = PodNetworks.Find($"{agent.Data}/pods/{agent.Pod("a")!["metadata"]!["uid"]}/network")!
            .OpenSocket())
        {
            await inside.ConnectAsync(service.Spec.ClusterIP!, 8080);
        }

        agent.Api.Patch(slice.Key, new()
        {
            ["endpoints"] = new JsonArray(Endpoint(a, isReady: false), Endpoint(b, isReady: true)),
        });
        await UntilResponseAsync("b ", nodePort);

        // With session affinity, the client 127.0.0.1 sticks to one of the two pods.
        var sticky = new DnatRule(null, DnatRule.Tcp, 80, [IPEndPoint.Parse($"{a}:80"), IPEndPoint.Parse($"{b}:80")]);
        var isA = sticky.TargetFor(1).Address.ToString() == a;
        agent.Api.Patch(new(Service.Resource, "default", "web"),
            new() { ["spec"] = new JsonObject { ["sessionAffinity"] = "ClientIP" } });
        agent.Api.Patch(slice.Key, new() { ["endpoints"] = new JsonArray(Endpoint(a, true), Endpoint(b, true)) });
        await UntilAsync(() => RuleCount(agent, $"to-machine-6-{nodePort}") == 256, () => "no rule for each client");
        for (var i = 0; i < 20; i++) Assert.StartsWith(isA ? "a " : "b ", await RequestAsync("127.0.0.1", nodePort));
    }

    private static int RuleCount(TestAgent agent, string chain)
    {
        using var socket = NetlinkSocket.ForNetfilter();
        return NftablesQueries.Rules(socket, NftablesRules.TableOf(agent.Data), chain).Count;
    }

    private static JsonObject Endpoint(string address, bool isReady) => new()
    {
        ["addresses"] = new JsonArray(address),
        ["conditions"] = new JsonObject { ["ready"] = isReady },
    };

    /// <summary>Polls a host port until the expected pod responds.</summary>
    private static async Task UntilResponseAsync(string response, int port)
    {
        var said = "";
        var asking = Task.CompletedTask;
        await UntilAsync(() =>
        {
            if (said.StartsWith(response, StringComparison.Ordinal)) return true;
            if (asking.IsCompleted) asking = AskAgainAsync();
            return false;
        }, () => $"{response}on port {port}, which said: {said}");

        async Task AskAgainAsync()
        {
            try
            {
                said = await RequestAsync("127.0.0.1", port);
            }
            catch (Exception rejection) when (rejection is SocketException or IOException)
            {
                said = rejection.Message;
            }
        }
    }

    private static void WithProbe(JsonObject main) => main["readinessProbe"] = new JsonObject
    {
        ["httpGet"] = new JsonObject { ["port"] = 80 },
        ["periodSeconds"] = 1,
    };

    private static JsonArray Variables(params (string Name, string Value)[] variables) => new([.. variables.Select(
        variable => new JsonObject { ["name"] = variable.Name, ["value"] = variable.Value })]);

    private static async Task<string> ReadyAsync(TestAgent agent, string pod)
    {
        await UntilAsync(() => agent.Api.Find<Pod>("default", pod)!.IsReady, () => agent.Dump(pod));
        return agent.Api.Find<Pod>("default", pod)!.Status.PodIP!;
    }

    private static Socket ListenIn(PodNetwork network)
    {
        var listener = network.OpenSocket();
        listener.Bind(new IPEndPoint(IPAddress.Any, 80));
        listener.Listen();
        return listener;
    }

    /// <returns>The client's address.</returns>
    private static async Task<IPAddress> RespondOnceAsync(Socket listener)
    {
        using var client = await listener.AcceptAsync();
        await client.ReceiveAsync(new byte[4096]);
        await client.SendAsync("HTTP/1.0 200 OK\r\n\r\nbeyond"u8.ToArray());
        return ((IPEndPoint)client.RemoteEndPoint!).Address;
    }

    private static async Task<string> RequestAsync(string address, int port, string verb = "GET")
    {
        using var timeout = TestTimeout.CreateSource();
        using var client = new TcpClient();
        await client.ConnectAsync(address, port, timeout.Token);
        var stream = client.GetStream();
        await stream.WriteAsync(Encoding.ASCII.GetBytes($"{verb} / HTTP/1.0\r\n\r\n"));
        using var reader = new StreamReader(stream);
        return (await reader.ReadToEndAsync(timeout.Token)).Split("\r\n\r\n")[^1];
    }

    private static async Task<TestAgent> StartAsync(InMemory.TestApi? api = null, string? data = null)
    {
        var agent = new TestAgent(api, data, options => options with { Runtime = AgentRuntime.Images });
        await agent.Host.StartAsync(default);
        return agent;
    }

    private JsonObject PodOf(string script, Action<JsonObject>? container = null, Action<JsonObject>? spec = null,
        params string[] arguments) =>
        Sh("", container: main =>
        {
            main.Remove("command");
            main["args"] = new JsonArray([script, .. arguments.Select(word => (JsonNode)word)]);
            main["image"] = _image;
            container?.Invoke(main);
        }, spec: spec);
}
