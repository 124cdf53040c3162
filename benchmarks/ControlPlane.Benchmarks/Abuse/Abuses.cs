using System.Text;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Abuse;

/// <summary>The abusive requests. Each case returns the status codes that it received, with counts.</summary>
internal sealed class Abuses(ApiConnection connection, string kubeconfig, Scratch scratch)
{
    private const string ConfigMaps = "/api/v1/namespaces/default/configmaps";

    // The client timeout.
    private static readonly TimeSpan ClientTimeout = TimeSpan.FromSeconds(100);

    public IEnumerable<(string Name, string What, Func<Task<string>> Run)> All =>
    [
        ("repeats", "253 KB, one key 20,000 times under a long one",
            () => PostAsync(1, RepeatedKeys(), "application/json")),
        ("aliases", "514 KB of YAML, one string and 60,000 aliases",
            () => PostAsync(1, Aliases(250_000, 60_000), "application/yaml")),
        ("apply", "the same in controlplane apply", ApplyAsync),
        ("unknown", "2.4 MB, 200,000 unknown fields", () => PostAsync(1, Fields(200_000), "application/json")),
        ("mistakes", "3 MB, 200,000 containers without a name",
            () => PostAsync(1, Containers(200_000), "application/json", "/api/v1/namespaces/default/pods")),
        ("bodies", "60 bodies of 3 MB at once", () => PostAsync(60, Values(3_000_000, 99_000), "application/json")),
        ("values", "the same with twice the values that a body may hold",
            () => PostAsync(60, Values(3_000_000, 200_000), "application/json")),
        ("unread", "100 lists of 40 MB whose callers never read",
            () => UnreadAsync(100, ConfigMaps, TimeSpan.FromSeconds(10))),
        ("indented", "the same, indented",
            () => UnreadAsync(100, $"{ConfigMaps}?pretty=true", TimeSpan.FromSeconds(10))),
        ("lists", "100 lists of 40 MB, read at full speed", () => ReadAsync(100)),
        ("watches", "20 watches whose callers never read, 300 changes of 1 MB", UnreadWatchesAsync),
    ];

    /// <summary>
    /// Opens the connections before a case. A hundred concurrent TLS handshakes keep two cores busy for a second or
    /// two, mostly in the clients on the same host.
    /// </summary>
    public Task ConnectAsync() => Task.WhenAll(Enumerable.Range(0, 100)
        .Select(_ => connection.GetStatusAsync("/api/v1/namespaces/default", CancellationToken.None)));

    public async Task PutLargeAsync(int number)
    {
        using var body = new StringContent(
            $"{{\"metadata\":{{\"name\":\"large-{number}\"}},\"data\":{{\"k\":\"{new string('x', 1_000_000)}\"}}}}",
            Encoding.UTF8, "application/json");
        using var response = await connection.SendAsync(HttpMethod.Post, ConfigMaps, body, CancellationToken.None);
        response.EnsureSuccessStatusCode();
    }

    private async Task<string> PostAsync(int count, string text, string contentType, string path = ConfigMaps)
    {
        var bytes = Encoding.UTF8.GetBytes(text);
        return Summary(await Task.WhenAll(Enumerable.Range(0, count).Select(async _ =>
        {
            using var limit = new CancellationTokenSource(ClientTimeout);
            using var body = new ByteArrayContent(bytes);
            body.Headers.TryAddWithoutValidation("Content-Type", contentType);
            try
            {
                using var response = await connection.SendAsync(HttpMethod.Post, path, body, limit.Token);
                return $"{(int)response.StatusCode}";
            }
            catch (Exception exception) when (exception is OperationCanceledException or HttpRequestException)
            {
                return "none";
            }
        })));
    }

    private async Task<string> UnreadAsync(int count, string path, TimeSpan duration)
    {
        var responses = await Task.WhenAll(Enumerable.Range(0, count)
            .Select(_ => connection.SendAsync(HttpMethod.Get, path, null, CancellationToken.None)));
        await Task.Delay(duration);
        var codes = responses.Select(response => $"{(int)response.StatusCode}").ToList();
        foreach (var response in responses) response.Dispose();
        return Summary(codes);
    }

    private async Task<string> ReadAsync(
        int count) => Summary(await Task.WhenAll(Enumerable.Range(0, count).Select(async _ =>
    {
        using var response = await connection.SendAsync(HttpMethod.Get, ConfigMaps, null, CancellationToken.None);
        try
        {
            await response.Content.CopyToAsync(Stream.Null);
            return $"{(int)response.StatusCode}";
        }
        catch (HttpRequestException)
        {
            return "cut off";
        }
    })));

    private async Task<string> UnreadWatchesAsync()
    {
        var watches = await Task.WhenAll(Enumerable.Range(0, 20)
            .Select(_ => connection.SendAsync(HttpMethod.Get, $"{ConfigMaps}?watch=1", null, CancellationToken.None)));
        var codes = new List<string>();
        for (var i = 0; i < 300; i++)
        {
            using var patch = new StringContent(
                $"{{\"metadata\":{{\"labels\":{{\"i\":\"{i}\"}}}}}}", Encoding.UTF8, "application/merge-patch+json");
            using var response = await connection.SendAsync(
                HttpMethod.Patch, $"{ConfigMaps}/large-{i % 40}", patch, CancellationToken.None);
            codes.Add($"{(int)response.StatusCode}");
        }

        foreach (var watch in watches) watch.Dispose();
        return Summary(codes);
    }

    private async Task<string> ApplyAsync()
    {
        var file = scratch["aliases.yaml"];
        await File.WriteAllTextAsync(file, Aliases(120_000, 30_000));
        await using var apply = BinaryProcess.Start(
            scratch.DirectoryPath, "apply", "-f", file, "--kubeconfig", kubeconfig);
        long peak = 0;
        while (!apply.HasExited)
        {
            if (Directory.Exists($"/proc/{apply.Id}")) peak = Math.Max(peak, apply.ResidentBytes());
            await Task.Delay(10);
        }

        return $"exit {apply.ExitCode}, {peak / 1_000_000} MB";
    }

    private static string RepeatedKeys() =>
        $"{{\"metadata\":{{\"name\":\"a\"}},\"{new string('k', 130_000)}\":{{{Repeat("\"a\":1", 20_000)}}}}}";

    private static string Aliases(int length, int count) =>
        $"text: &a {new string('x', length)}\nall: [{Repeat("*a", count)}]\n";

    private static string Fields(int count) => $"{{\"metadata\":{{\"name\":\"a\"}},"
        + $"{string.Join(',', Enumerable.Range(0, count).Select(i => $"\"x{i}\":0"))}}}";

    private static string Containers(int count) =>
        $"{{\"metadata\":{{\"name\":\"a\"}},\"spec\":{{\"containers\":[{Repeat("{\"image\":\"i\"}", count)}]}}}}";

    // Small values, which cost the most memory and time per byte.
    private static string Values(int size, int count)
    {
        // Subtract the quotes, colon, comma and six-digit key.
        var value = new string('v', size / count - 12);
        return $"{{\"metadata\":{{\"name\":\"a\"}},\"data\":{{"
            + $"{string.Join(',', Enumerable.Range(0, count).Select(i => $"\"{i:000000}\":\"{value}\""))}}}}}";
    }

    private static string Repeat(string text, int count) => string.Join(',', Enumerable.Repeat(text, count));

    private static string Summary(IEnumerable<string> codes) => string.Join(
        ", ", codes.CountBy(code => code).Select(pair => pair.Value == 1 ? pair.Key : $"{pair.Value} x {pair.Key}"));
}
