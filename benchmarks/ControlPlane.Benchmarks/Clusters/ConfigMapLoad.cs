using System.Text;
using ControlPlane.Benchmarks.Loads;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>Closed-loop requests for small ConfigMaps. A turn gets and patches those that it has created.</summary>
/// <param name="cpu">Returns the CPU time that the servers have used.</param>
internal sealed class ConfigMapLoad(ApiConnection api, int clients, Func<TimeSpan> cpu)
{
    public const int ListedCount = 500;

    private const string Path = "/api/v1/namespaces/default/configmaps";
    private const string ListedPath = "/api/v1/namespaces/kube-public/configmaps";

    private readonly long[] _created = new long[clients];

    public static string Manifest(string name, int client, long number) => $$"""
        {"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"{{name}}",
        "labels":{"client":"{{client}}"} },"data":{"number":"{{number}}","text":"a value of some forty characters"} }
        """;

    public Task PrepareListAsync() => Parallel.ForAsync(0, ListedCount, async (number, token) =>
        await api.CreateAsync(ListedPath, Manifest($"m-{number}", 0, number), token));

    /// <param name="verb"><c>create</c>, <c>get</c>, <c>patch</c> or <c>list</c>.</param>
    public async Task<(double PerSecond, double CpuMicroseconds)> RunAsync(string verb, int turn, TimeSpan span)
    {
        var before = cpu();
        var load = await Load.RunAsync(verb == "list" ? Math.Min(clients, 8) : clients, span, async (client, number) =>
        {
            using var response = await SendAsync(verb, $"m-{turn}-{client}-", client, number);
            await response.EnsureSuccessStatusCode().Content.CopyToAsync(Stream.Null);
        });
        return (load.PerSecond, (cpu() - before).TotalMicroseconds / load.Count);
    }

    private Task<HttpResponseMessage> SendAsync(string verb, string prefix, int client, long number)
    {
        if (verb == "list") return api.SendAsync(HttpMethod.Get, ListedPath, null, default);
        if (verb == "create")
        {
            _created[client] = number + 1;
            var body = new StringContent(Manifest(prefix + number, client, number), Encoding.UTF8, "application/json");
            return api.SendAsync(HttpMethod.Post, Path, body, default);
        }

        var path = $"{Path}/{prefix}{number % _created[client]}";
        return verb == "get" ? api.SendAsync(HttpMethod.Get, path, null, default)
            : api.SendAsync(HttpMethod.Patch, path, new StringContent(
                $$"""{"data":{"number":"new {{number}}"} }""", Encoding.UTF8, "application/merge-patch+json"), default);
    }
}
