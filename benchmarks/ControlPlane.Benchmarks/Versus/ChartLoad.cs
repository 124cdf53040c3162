using System.Buffers.Binary;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.Benchmarks.Clusters;

namespace ControlPlane.Benchmarks.Versus;

/// <summary>Requests for objects of a chart's size. Both contenders get equally many, and store the same.</summary>
internal sealed class ChartLoad(Contender contender, int podCount) : IDisposable
{
    private const string Listed = "/api/v1/namespaces/kube-public/pods";
    private const string Written = "/api/v1/namespaces/default/pods";
    private const string Deployments = "/apis/apps/v1/namespaces/default/deployments";
    private const int ClientCount = 4, ListCount = 16, RequestCount = 500, DeploymentCount = 20, WatcherCount = 20;

    private readonly ApiConnection _api = contender.Connect();

    /// <summary>The rows in the order in which a turn must run them.</summary>
    public static IReadOnlyList<Row> Rows { get; } =
    [
        .. ListForm.Whole.Select(form => ListRow(form, ListCount)),
        .. ListForm.Selective.Select(form => ListRow(form, RequestCount)),
        new("An informer's start, protobuf", (load, _) => load.CostAsync(ListCount, _ => load.StartInformerAsync())),
        new("A watch event, protobuf", (load, turn) => load.CostOfEventAsync(turn)),
        new("Get, protobuf", (load, _) => load.CostAsync(RequestCount, load.GetAsync)),
        new("Create, JSON", (load, turn) => load.CostAsync(RequestCount, at => load.CreateJsonAsync(turn, at))),
        new("Create, protobuf", (load, turn) => load.CostAsync(RequestCount, at => load.CreateProtobufAsync(turn, at))),
        new("Patch", (load, turn) => load.CostAsync(RequestCount, at => load.PatchAsync($"json-{turn}-{at}", turn))),
        new("Apply an unchanged Deployment", (load, _) => load.CostAsync(RequestCount, load.ApplyAsync)),
    ];

    /// <summary>Stores the objects that the turns read, and returns the size of a pod in JSON.</summary>
    public async Task<long> PrepareAsync()
    {
        await RepeatAsync(podCount, number => _api.CreateAsync(Listed, ChartObjects.Pod("p", number), default));
        await RepeatAsync(DeploymentCount, ApplyAsync);
        await _api.CreateAsync(Written, ChartObjects.Pod("watched-", 0), default);
        return await ListForm.Whole[0].ListAsync(_api, Listed) / podCount;
    }

    public void Dispose() => _api.Dispose();

    private static Row ListRow(ListForm form, int count) =>
        new($"List, {form.Name}", (load, _) => load.CostAsync(count, _ => form.ListAsync(load._api, Listed)));

    private static Task RepeatAsync(int count, Func<int, Task> request) => Parallel.ForAsync(
        0, count, new ParallelOptions { MaxDegreeOfParallelism = ClientCount }, async (at, _) => await request(at));

    private static async Task SkipEventsAsync(HttpResponseMessage watch, int count)
    {
        var body = new BufferedStream(await watch.Content.ReadAsStreamAsync(), 64 << 10);
        var frame = new byte[64 << 10];
        for (var number = 0; number < count; number++)
        {
            await body.ReadExactlyAsync(frame.AsMemory(0, sizeof(int)));
            await body.ReadExactlyAsync(frame.AsMemory(0, BinaryPrimitives.ReadInt32BigEndian(frame)));
        }
    }

    private async Task<double> CostAsync(int count, Func<int, Task> request)
    {
        var before = contender.ProcessorTime();
        await RepeatAsync(count, request);
        return (contender.ProcessorTime() - before).TotalMicroseconds / count;
    }

    // A bookmark follows the last pod.
    private async Task StartInformerAsync()
    {
        using var watch = await WatchAsync(
            $"{Listed}?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true");
        await SkipEventsAsync(watch, podCount + 1);
    }

    // Includes the writes, as no client can separate them.
    private async Task<double> CostOfEventAsync(int turn)
    {
        using var page = await _api.GetAsync($"{Written}?limit=1", default);
        var revision = page.RootElement.GetProperty("metadata").GetProperty("resourceVersion").GetString();
        var watches = await Task.WhenAll(Enumerable.Range(0, WatcherCount)
            .Select(_ => WatchAsync($"{Written}?watch=1&resourceVersion={revision}")));
        var before = contender.ProcessorTime();
        var reading = Task.WhenAll(watches.Select(watch => SkipEventsAsync(watch, RequestCount)));
        for (var number = 0; number < RequestCount; number++)
        {
            await PatchAsync("watched-0", (turn * RequestCount) + number);
        }

        await reading;
        var cpu = contender.ProcessorTime() - before;
        foreach (var watch in watches) watch.Dispose();
        return cpu.TotalMicroseconds / (RequestCount * WatcherCount);
    }

    // HTTP/2, as Go's clients use it.
    private async Task<HttpResponseMessage> WatchAsync(string path)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, path) { Version = new(2, 0) };
        return await _api.SendAsync(request, ListForm.Protobuf);
    }

    private Task GetAsync(int number) =>
        SendAsync(HttpMethod.Get, $"{Listed}/p{number % podCount}", null, ListForm.Protobuf);

    private Task CreateJsonAsync(int turn, int number) =>
        _api.CreateAsync(Written, ChartObjects.Pod($"json-{turn}-", number), default);

    private Task CreateProtobufAsync(int turn, int number)
    {
        var pod = JsonNode.Parse(ChartObjects.Pod($"protobuf-{turn}-", number))!.AsObject();
        var body = new ByteArrayContent(ProtobufTranscoder.TryEncode(pod)!);
        body.Headers.ContentType = new(ListForm.Protobuf);
        return SendAsync(HttpMethod.Post, Written, body, ListForm.Protobuf);
    }

    private Task PatchAsync(string name, int value) => _api.PatchAsync(
        $"{Written}/{name}", $$"""{"metadata":{"annotations":{"example.com/value":"{{value}}"} } }""", default);

    private Task ApplyAsync(int number)
    {
        var app = number % DeploymentCount;
        var body = new StringContent(ChartObjects.Deployment(app), Encoding.UTF8, "application/apply-patch+yaml");
        return SendAsync(HttpMethod.Patch, $"{Deployments}/app-{app}?fieldManager=load", body, ListForm.Json);
    }

    private async Task SendAsync(HttpMethod method, string path, HttpContent? body, string accept)
    {
        using var request = new HttpRequestMessage(method, path) { Content = body };
        using var response = await _api.SendAsync(request, accept);
        await response.Content.CopyToAsync(Stream.Null);
    }

    /// <param name="MeasureAsync">Runs a turn's requests, and returns the CPU microseconds of one.</param>
    internal sealed record Row(string Name, Func<ChartLoad, int, Task<double>> MeasureAsync);
}
