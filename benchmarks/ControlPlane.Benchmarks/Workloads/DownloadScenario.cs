using System.Text.Json;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Benchmarks.Loads;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Workloads;

/// <summary>
/// A user with the role <c>view</c> downloads the longest lines eight times at once, on each route. The server is in a
/// cgroup that lets it grow by only the documented amount, so the run fails if it needs more.
/// </summary>
/// <remarks>As root, inside <c>.ci/sandbox</c>.</remarks>
internal static class DownloadScenario
{
    private const int DownloadCount = 8, PodCount = 2, LineCount = 200, LineBytes = 256 << 10;

    // The buffers of a request in limits.md, twice, since the GC frees them later.
    private const int LimitMebibytes = DownloadCount * 2 * 24;

    // The readers stall for this long, so that the server's buffers fill.
    private static readonly TimeSpan Stall = TimeSpan.FromSeconds(2);

    public static Task<int> RunAsync(string[] words)
    {
        new Arguments(words).RejectOthers();
        return JobCluster.RunAsync(MeasureAsync);
    }

    private static async Task MeasureAsync(JobCluster cluster)
    {
        var file = cluster.Scratch["shared/long"];
        await File.WriteAllLinesAsync(file, Enumerable.Repeat(new string('x', LineBytes), LineCount));
        await cluster.RunJobAsync("long", PodCount, $"cat {file}");
        await using var limit = new GrowthLimit(cluster.Group.Server(0), LimitMebibytes);
        await DownloadAllAsync(cluster);
    }

    private static async Task DownloadAllAsync(JobCluster cluster)
    {
        const string Core = "/api/v1/namespaces/default";
        await cluster.Api.CreateAsync("/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", """
            {"metadata":{"name":"view"},"roleRef":{"kind":"ClusterRole","name":"view"},
            "subjects":[{"kind":"ServiceAccount","name":"default","namespace":"default"}]}
            """, default);
        var issued = await PostAsync(cluster.Api, $"{Core}/serviceaccounts/default/token");
        using var viewer = new ApiConnection(cluster.Group.Url(0), cluster.Scratch["seed/pki"], connectSecondsMax: 30,
            token: issued.GetProperty("status").GetProperty("token").GetString());
        var link = new Uri($"{(await PostAsync(viewer, "/controlplane/v1/dashboard-links")).GetProperty("link")}");
        using var browser = new HttpClient { BaseAddress = link };
        using var login = await browser.PostAsync("/login", new StringContent(link.Fragment[1..]));
        browser.DefaultRequestHeaders.Authorization = new("Bearer", await login.Content.ReadAsStringAsync());
        using var pods = await viewer.GetAsync($"{Core}/pods?labelSelector=job-name=long", default);
        var pod = pods.RootElement.GetProperty("items")[0].GetProperty("metadata").GetProperty("name");

        Console.WriteLine("| Route | Each download | The server's peak memory so far |\n|---|--:|--:|");
        await RowAsync("`pods/log`", () => viewer.OpenHttp2Async($"{Core}/pods/{pod}/log", default));
        await RowAsync(
            "Merged logs", () => viewer.OpenHttp2Async("/controlplane/v1/log-history?namespace=default", default));
        await RowAsync("A workload's page", () => OpenPageAsync("/o/batch/jobs/default/long"));
        await RowAsync("An app's page", () => OpenPageAsync("/apps/default/long"));

        Task<HttpResponseMessage> OpenPageAsync(string page) =>
            browser.GetAsync($"/log?download=true&at={page}", HttpCompletionOption.ResponseHeadersRead);

        async Task RowAsync(string route, Func<Task<HttpResponseMessage>> open)
        {
            var sizes = await Task.WhenAll(Enumerable.Range(0, DownloadCount).Select(_ => DownloadAsync(open)))
                .WaitAsync(JobCluster.Timeout);
            if (sizes.Min() < LineBytes) throw new InvalidOperationException($"{route} returned {sizes.Min()} bytes");
            var peak = cluster.Group.Server(0).ResidentBytesMax();
            Console.WriteLine($"| {route} | {sizes.Min() >> 20} MiB | {peak >> 20} MiB |");
        }
    }

    private static async Task<long> DownloadAsync(Func<Task<HttpResponseMessage>> open)
    {
        using var response = await open();
        var body = await response.EnsureSuccessStatusCode().Content.ReadAsStreamAsync();
        await Task.Delay(Stall);
        var buffer = new byte[1 << 16];
        var sizeBytes = 0L;
        while (await body.ReadAsync(buffer) is > 0 and var count) sizeBytes += count;
        return sizeBytes;
    }

    private static async Task<JsonElement> PostAsync(ApiConnection api, string path)
    {
        using var body = new StringContent("""{"spec":{}}""", null, "application/json");
        using var response = await api.SendAsync(HttpMethod.Post, path, body, default);
        return JsonElement.Parse(await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync());
    }
}
