using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Agent;

/// <summary>An agent for one test, with its data directory and wait helpers that dump state on timeout.</summary>
internal sealed class TestAgent : IAsyncDisposable
{
    private static readonly Lazy<string> Directories = new(() =>
    {
        var root = Directory.CreateDirectory($"/var/tmp/controlplane-tests-{Guid.NewGuid():n}").FullName;
        AppDomain.CurrentDomain.ProcessExit += (_, _) => Directory.Delete(root, recursive: true);
        return root;
    });

    private readonly List<string> _notices = [];

    public TestAgent(TestApi? api = null, string? data = null, Func<AgentOptions, AgentOptions>? change = null)
    {
        Api = api ?? new();
        Data = data ?? Directory.CreateTempSubdirectory("agent-").FullName;
        var options = new AgentOptions
        {
            Client = Api,
            DataDirectory = Data,
            NodeName = "n1",
            Logger = new LineLogger(line =>
            {
                lock (_notices) _notices.Add(line);
            }),
        };
        Host = new(change is null ? options : change(options));
    }

    public TestApi Api { get; }

    public string Data { get; }

    /// <summary>
    /// A directory that pods can also see. It is neither under <c>/tmp</c>, which is private to each pod, nor in the
    /// data directory.
    /// </summary>
    public string Shared { get; } = NewDirectory();

    public AgentHost Host { get; }

    /// <summary>Builds a pod spec that runs a script in <c>sh</c>.</summary>
    public static JsonObject Sh(string script, string restartPolicy = "Never", Action<JsonObject>? container = null,
        Action<JsonObject>? spec = null)
    {
        var main = new JsonObject
        {
            ["name"] = "main",
            ["image"] = "busybox",
            ["command"] = new JsonArray("sh", "-c", script),
        };
        container?.Invoke(main);
        var pod = new JsonObject
        {
            ["restartPolicy"] = restartPolicy,
            ["containers"] = new JsonArray(main),
            ["terminationGracePeriodSeconds"] = 1,
        };
        spec?.Invoke(pod);
        return pod;
    }

    /// <summary>Creates a directory outside <c>/tmp</c> that is removed after the test run.</summary>
    public static string NewDirectory() =>
        Directory.CreateDirectory(Path.Combine(Directories.Value, Guid.NewGuid().ToString("n"))).FullName;

    public JsonObject? Pod(string name) => Api.Find(ControlPlane.Api.Kinds.Pods.Pod.Resource, "default", name);

    public string Dump(string name)
    {
        lock (_notices) return $"{Pod(name)?["status"]?.ToJsonString()}\n{string.Join('\n', _notices)}";
    }

    public Task<JsonObject> UntilAsync(string pod, string phase) =>
        UntilAsync(pod, status => (string?)status["phase"] == phase, phase);

    /// <summary>Waits for a matching status and returns it.</summary>
    public async Task<JsonObject> UntilAsync(string pod, Func<JsonObject, bool> holds, string what)
    {
        await UntilAsync(() => Pod(pod)?["status"] is JsonObject status && holds(status), () => $"{what}: {Dump(pod)}");
        return (JsonObject)Pod(pod)!["status"]!;
    }

    public static Task UntilAsync(Func<bool> holds, Func<string> dump) => Eventually.UntilAsync(holds, dump);

    /// <summary>Returns the output of one container run.</summary>
    public string Log(string pod, int attempt = 0, string container = "main")
    {
        var uid = (string)Pod(pod)!["metadata"]!["uid"]!;
        return File.ReadAllText(Path.Combine(Data, "pods", uid, "logs", container, $"{attempt}.log"));
    }

    /// <summary>Returns a container's state, which is empty until the agent has reported it.</summary>
    public static JsonObject State(JsonObject status, int container = 0) =>
        status["containerStatuses"]?[container]?["state"] as JsonObject ?? [];

    public static string? Condition(JsonObject status, string type) =>
        (string?)status["conditions"]!.AsArray().First(condition => (string?)condition!["type"] == type)!["status"];

    /// <summary>Stops the agent and any processes that it left running.</summary>
    public async ValueTask DisposeAsync()
    {
        await Host.StopAsync(killPods: true, CancellationToken.None);
        Directory.Delete(Data, recursive: true);
        Directory.Delete(Shared, recursive: true);
    }
}
