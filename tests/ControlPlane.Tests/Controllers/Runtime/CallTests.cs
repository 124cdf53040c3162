using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Runtime;

/// <summary>
/// Tests <see cref="Plan.Call"/>: a ConfigMap names a host, and a Secret with the same name receives its address.
/// </summary>
public sealed class CallTests : IAsyncLifetime
{
    private static readonly ConcurrentQueue<string> Calls = [];

    private readonly TestApi _api = new(TimeProvider.System);
    private readonly CancellationTokenSource _leadership = new();
    private Task _running = Task.CompletedTask;

    public ValueTask InitializeAsync()
    {
        Calls.Clear();
        _running = new ControllerRuntime(
            _api, others: context => new ReconcilerController<ConfigMap, Hosts>(context, new(), 2))
            .RunAsync(_leadership.Token);
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await _leadership.CancelAsync();
        await _running;
        _leadership.Dispose();
    }

    [Fact]
    public async Task An_external_call_runs_once_per_input_and_is_retried_on_failure()
    {
        var site = _api.Create(ConfigMap.Resource, Parse("""{"metadata":{"name":"call"},"data":{"host":"a"}}"""));
        await Until("address of a");
        _api.Patch(site.Key, Parse("""{"data":{"other":"x"}}"""));
        await Until("address of a, x");
        Assert.Equal(["a"], Calls);

        _api.Patch(site.Key, Parse("""{"data":{"host":"fails once"}}"""));
        await Until("address of fails once, x");
        Assert.Equal(["a", "fails once", "fails once"], Calls);
    }

    private Task Until(string text) => _api.Until(
        () => _api.Find<Secret>("ns", "call")?.Data?["text"] is { } data
            && System.Text.Encoding.UTF8.GetString(data) == text ? _api : null,
        text);

    private static JsonObject Parse(string json) => (JsonObject)JsonNode.Parse(json)!;

    private sealed class Hosts : IReconciler<ConfigMap>
    {
        public static string Name => "hosts-controller";

        public static Interest Interest => Interest.For<ConfigMap>().Owns<Secret>();

        public Plan Reconcile(ConfigMap site, World world)
        {
            if (site.Metadata.Name != "call") return new();
            var host = site.Data!["host"];
            var plan = new Plan().Call("address", host, _ => AddressOf(host));
            if (world.CallResult("address", host) is not { } address) return plan;
            var text = site.Data.TryGetValue("other", out var other) ? $"{address}, {other}" : address;
            return plan.Own(site, new Secret
            {
                Data = new Dictionary<string, byte[]> { ["text"] = System.Text.Encoding.UTF8.GetBytes(text) },
            });
        }

        private static Task<string> AddressOf(string host)
        {
            var isFirst = !Calls.Contains(host);
            Calls.Enqueue(host);
            return host == "fails once" && isFirst
                ? throw new IOException("no answer")
                : Task.FromResult($"address of {host}");
        }
    }
}
