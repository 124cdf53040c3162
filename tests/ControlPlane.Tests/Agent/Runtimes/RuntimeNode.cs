using System.Diagnostics;
using System.Formats.Tar;
using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness.Images;
using ControlPlane.Tests.Agent.Streams;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Agent.Runtimes;

/// <summary>
/// An agent that runs images from a loopback registry, with the built-in runtime or a private containerd. Pods are
/// specified as the YAML of their spec.
/// </summary>
internal sealed class RuntimeNode : IAsyncDisposable
{
    private static readonly Lazy<byte[][]> BusyboxLayers = new(() =>
    {
        var path = TestImage.FindBinary("busybox")!;
        using var list = Process.Start(new ProcessStartInfo(path, "--list") { RedirectStandardOutput = true })!;
        var applets = list.StandardOutput.ReadToEnd().Split('\n', StringSplitOptions.RemoveEmptyEntries);
        return
        [
            TestImage.Binaries("busybox"),
            TestImage.Layer(
            [
                TestImage.DirectoryEntry("tmp", 0x3ff), TestImage.DirectoryEntry("sbin"),
                TestImage.Text("etc/passwd", "root:x:0:0::/root:/bin/sh\nweb:x:101:102::/srv:/bin/sh\n"),
                TestImage.Text("etc/group", "root:x:0:\nweb:x:102:\nlogs:x:9:web\n"),
                .. applets.Select(name => TestImage.Link(TarEntryType.SymbolicLink, $"sbin/{name}", path)),
            ]),
        ];
    });

    private readonly FakeRegistry _registry = new();
    private IAsyncDisposable? _server;
    private TestContainerd? _containerd;
    private string _address = "";

    public TestAgent Agent { get; private set; } = null!;

    /// <summary>The server's end of the agent's streams, for exec and attach.</summary>
    public FakeStreams Streams { get; } = new();

    /// <summary>A port on which something listens on the host's loopback.</summary>
    public string RegistryPort => _address.Split(':')[1];

    /// <summary>Returns why this host cannot run such a node, or null.</summary>
    public static string? Missing(AgentRuntime runtime) => ImageSupport.Missing()
        ?? (TestImage.FindBinary("busybox") is null ? "busybox is not installed" : null)
        ?? (runtime == AgentRuntime.Oci ? TestContainerd.Missing : null);

    public static async Task<RuntimeNode> StartAsync(
        AgentRuntime runtime, TestApi? api = null, Func<AgentOptions, AgentOptions>? change = null)
    {
        var node = new RuntimeNode();
        (node._server, node._address) = await node._registry.ServeAsync();
        var pause = node.AddImage("pause", Busybox(new() { ["Cmd"] = new JsonArray("sleep", "100000") }));
        node.AddImage("busybox", Busybox([]));
        if (runtime == AgentRuntime.Oci) node._containerd = await TestContainerd.StartAsync(pause);
        node.Agent = new(api, change: options => node.Streams.Attach(change?.Invoke(options) ?? options) with
        {
            Runtime = runtime,
            ContainerdSocket = node._containerd?.Socket,
        });
        await node.Agent.Host.StartAsync(default);
        await node.Agent.Host.WhenRegistered;
        return node;
    }

    /// <summary>Replaces the agent as its command does, while the pods keep running.</summary>
    public async Task RestartAsync(AgentRuntime runtime)
    {
        await Agent.Host.DisposeAsync();
        var options = new AgentOptions
        {
            Client = Agent.Api,
            DataDirectory = Agent.Data,
            NodeName = "n1",
            Runtime = runtime,
            ContainerdSocket = _containerd?.Socket,
        };
        await AgentCleanup.StopOtherRuntimeAsync(options, TestContext.Current.CancellationToken);
        Agent = new(Agent.Api, Agent.Data, own => options with { Logger = own.Logger });
        await Agent.Host.StartAsync(default);
    }

    /// <summary>Builds an image of this host's busybox, with the user <c>web</c> and additional layers.</summary>
    public static TestImage Busybox(JsonObject config, params byte[][] layers) =>
        TestImage.Of(config, [.. BusyboxLayers.Value, .. layers]);

    public static JsonObject Parse(string yaml) => YamlDocuments.Read(yaml, "test")[0].Root.AsObject();

    /// <returns>The image's full name. Pods refer to it by <paramref name="name"/> alone.</returns>
    public string AddImage(string name, TestImage image)
    {
        _registry.Add($"test/{name}:1", image);
        return $"{_address}/test/{name}:1";
    }

    /// <summary>Creates an object in the namespace <c>default</c>.</summary>
    public void Create(ResourceDescriptor resource, string name, string yaml)
    {
        var document = Parse(yaml);
        document["metadata"] = new JsonObject { ["name"] = name, ["namespace"] = "default" };
        Agent.Api.Create(resource, document);
    }

    public void Patch(ResourceDescriptor resource, string name, string yaml, string? subresource = null) =>
        Agent.Api.Patch(new(resource, "default", name), Parse(yaml), subresource);

    /// <summary>Creates a pod on the node. A container's <c>script</c> is run by <c>sh</c>; its name defaults to
    /// <c>main</c> and its image to <c>busybox</c>.</summary>
    public void Start(string name, string yaml)
    {
        var spec = Parse(yaml);
        spec["restartPolicy"] ??= "Never";
        spec["terminationGracePeriodSeconds"] ??= 0;
        foreach (var container in spec.Items("containers").Concat(spec.Items("initContainers")))
        {
            container["name"] ??= "main";
            container["image"] = $"{_address}/test/{container.TextOrNull("image") ?? "busybox"}:1";
            if (container.Remove("script", out var script)) container["command"] = new JsonArray("sh", "-c", script);
        }

        Agent.Api.AddPod(name, spec);
    }

    /// <summary>Runs a pod until it succeeds.</summary>
    /// <returns>The log of its container <c>main</c>.</returns>
    public async Task<string> RunAsync(string name, string yaml)
    {
        Start(name, yaml);
        var status = await Agent.UntilAsync(name, now => now.Text("phase") is "Succeeded" or "Failed", "the end");
        Assert.True(status.Text("phase") == "Succeeded", $"{Log(name)}\n{Agent.Dump(name)}");
        return Log(name);
    }

    /// <summary>Returns a container's log, which is empty until it has started.</summary>
    public string Log(string pod, int attempt = 0, string container = "main") =>
        File.Exists(Path.Combine(DirectoryOf(pod), "logs", container, $"{attempt}.log"))
            ? Agent.Log(pod, attempt, container) : "";

    public Task UntilLogAsync(string pod, string text, int attempt = 0, string container = "main") =>
        TestAgent.UntilAsync(() => Log(pod, attempt, container).Contains(text, StringComparison.Ordinal),
            () => $"\"{text}\" in \"{Log(pod, attempt, container)}\": {Agent.Dump(pod)}");

    public Task UntilEventAsync(string reason, string text) => TestAgent.UntilAsync(
        () => Agent.Api.All<ControlPlane.Api.Kinds.Events.Event>().Any(
            one => one.Reason == reason && one.Message?.Contains(text, StringComparison.Ordinal) == true),
        () => $"event {reason} with \"{text}\": {Agent.Api.Dump()}");

    /// <summary>Deletes a pod, and waits until the agent has removed its files.</summary>
    public Task DeleteAsync(string pod)
    {
        var directory = DirectoryOf(pod);
        Agent.Api.DeletePod(pod, 0);
        return TestAgent.UntilAsync(() => !Directory.Exists(directory), () => $"{directory} is removed");
    }

    public string DirectoryOf(string pod) =>
        Path.Combine(Agent.Data, "pods", Agent.Api.Find<Pod>("default", pod)!.Metadata.Uid);

    public async ValueTask DisposeAsync()
    {
        await Agent.DisposeAsync();
        if (_containerd is not null) await _containerd.DisposeAsync();
        if (_server is not null) await _server.DisposeAsync();
        _registry.Dispose();
        Streams.Dispose();
    }
}
