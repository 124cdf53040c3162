using System.Net;
using ControlPlane.Conformance.Visitors;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Soak;

/// <summary>A namespace that exists for one cycle: an app with uploads and a database, a sweep and a gang.</summary>
internal sealed class Team : IAsyncDisposable
{
    private const int UploadBytes = 16 * 1024;

    private static readonly TimeSpan WriteInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan ResponseTimeMax = TimeSpan.FromSeconds(5);

    // The sweep's requests spread it over all hosts. Some of its tasks end before the fault, and some during it.
    private static readonly BatchJob[] Jobs =
    [
        new("sweep", TaskCount: 9, ["--array=0-8", "--cpus=400m"], Seconds: "$((JOB_COMPLETION_INDEX * 2))"),
        new("gang", TaskCount: 3, ["--nodes=3", "--cpus=10m"], Seconds: "15"),
    ];

    private readonly WritingApp _app;
    private readonly VisitedCluster _cluster;
    private readonly string _name;
    private readonly Ledger _rows;
    private readonly Ledger _uploads;
    private readonly Ledger _results;
    private readonly HttpClient _browser;
    private readonly List<BinaryProcess> _streams = [];
    private int _writeCount;

    public Team(WritingApp app, string name, Action<string> fail)
    {
        _app = app;
        _cluster = app.Cluster;
        _name = name;
        _rows = new($"rows of {name}", fail);
        _uploads = new($"uploads of {name}", fail);
        _results = new($"job results of {name}", fail);
        _browser = new(new SocketsHttpHandler { UseProxy = false, PooledConnectionLifetime = TimeSpan.Zero })
        {
            BaseAddress = new($"http://{app.Address}"),
            Timeout = ResponseTimeMax,
        };
        _browser.DefaultRequestHeaders.Host = Host;
    }

    public string Summary => $"{_rows.Keys.Count} rows, {_uploads.Keys.Count} uploads, {_results.Keys.Count} results";

    private string Host => $"{_name}.example";

    /// <summary>Creates the namespace, deploys, changes the config, and rolls that back.</summary>
    public async Task ArriveAsync()
    {
        await _cluster.Api.CreateAsync("/api/v1/namespaces", $"metadata: {{name: {_name}}}");
        var directory = Directory.CreateDirectory(_cluster.Scratch[$"{_name}/site"]).FullName;
        File.Copy(_cluster.Scratch["orders/Procfile"], $"{directory}/Procfile");
        File.WriteAllText($"{directory}/Appfile.yaml", """
            processes: {web: {volumes: {uploads: {path: /uploads, size: 100Mi}}}}
            databases: {postgres: {version: 17, image: 'patroni:17', size: 1Gi}}
            """);
        await RunAsync("deploy", [directory, "--host", Host, .. _app.ImageFlags]);
        await RunAsync("app config set", "-a=site", "MISTAKE=1");
        await RunAsync("app rollback", "-a=site");
        await Eventually.UntilAsync(WriteAsync, () => $"{Host} accepts no writes");
    }

    /// <summary>Submits the jobs, and opens a log stream and a watch, whose clients will be killed.</summary>
    public async Task StartWorkAsync(VisitedHost server)
    {
        foreach (var job in Jobs)
        {
            var script = $"sleep {job.Seconds}; echo {_name} {job.Name} $JOB_COMPLETION_INDEX >$OUTPUT_DIR/result";
            await RunAsync("job run",
                ["--name", job.Name, "--image=base.tar", "--time=10m", "--detach", .. job.Flags, "--", script]);
        }

        foreach (var command in (string[])["app logs -a=site -f", "get pods --watch"])
        {
            string[] arguments = [.. command.Split(), "-n", _name, "--kubeconfig", _cluster.KubeConfigOf(server)];
            _streams.Add(BinaryProcess.Start(_cluster.Scratch.DirectoryPath, arguments));
        }

        foreach (var stream in _streams) await stream.WaitForLineAsync("site-");
    }

    public async Task WriteUntilAsync(Task end)
    {
        while (!end.IsCompleted)
        {
            await WriteAsync();
            await Task.Delay(WriteInterval);
        }
    }

    /// <summary>Requires that all jobs succeed without a retry, and that every task's result can be fetched.</summary>
    public async Task VerifyJobsAsync()
    {
        foreach (var job in Jobs)
        {
            var ended = await _cluster.Api.UntilAsync($"/apis/batch/v1/namespaces/{_name}/jobs/{job.Name}", found =>
                found.Items("status", "conditions").Any(one => one.Text("type") is "Complete" or "Failed"));
            Assert.True(ended.Number("status", "succeeded") == job.TaskCount, $"{ended.At("status")}");
            for (var index = 0; index < job.TaskCount; index++)
            {
                _results.Record($"{_name}/{job.Name}/{index}/result", $"{_name} {job.Name} {index}\n");
            }

            await RunAsync("job fetch", job.Name, $"{_name}/{job.Name}");
        }

        _results.Verify("after the fault",
            path => File.Exists(_cluster.Scratch[path]) ? File.ReadAllText(_cluster.Scratch[path]) : null);
    }

    /// <summary>Verifies the rows and uploads, backs them up, destroys them, restores, and verifies again.</summary>
    public async Task VerifyDataAsync()
    {
        const string Claim = "site.volume-uploads";
        await Eventually.UntilAsync(WriteAsync, () => $"{Host} accepts no writes");
        await VerifyLedgersAsync("after the fault");

        await RunAsync("app db backup", "-a=site", "postgres");
        await RunAsync("volume backup", Claim);
        await QueryAsync("delete from orders");
        foreach (var path in _uploads.Keys) Assert.True(await TrySendAsync(HttpMethod.Put, path, "overwritten"));

        await RunAsync("app db restore", "-a=site", "postgres");
        await RunAsync("volume restore", Claim, "--replace");
        await Eventually.UntilAsync(WriteAsync, () => $"{Host} accepts no writes");
        await VerifyLedgersAsync("after the restore");
    }

    public async Task LeaveAsync()
    {
        foreach (var stream in _streams) stream.KillHard();
        await RunAsync("job delete", [.. Jobs.Select(job => job.Name)]);
        await _cluster.Api.DeleteAsync($"/api/v1/namespaces/{_name}");
        await _cluster.Api.UntilAsync($"/api/v1/namespaces/{_name}", found => found is null);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var stream in _streams) await stream.DisposeAsync();
        _browser.Dispose();
    }

    /// <returns>Whether both a row and an upload were acknowledged.</returns>
    private async Task<bool> WriteAsync()
    {
        var key = $"{++_writeCount}";
        var isInserted = await TrySendAsync(HttpMethod.Post, $"/{key}", "");
        if (isInserted) _rows.Record(key);

        var content = Random.Shared.GetHexString(UploadBytes);
        var isStored = await TrySendAsync(HttpMethod.Put, $"/uploads/{key}", content);
        if (isStored) _uploads.Record($"/uploads/{key}", content);
        return isInserted && isStored;
    }

    private async Task<bool> TrySendAsync(HttpMethod method, string path, string content)
    {
        try
        {
            using var request = new HttpRequestMessage(method, path) { Content = new StringContent(content) };
            using var response = await _browser.SendAsync(request);
            return response.StatusCode == HttpStatusCode.OK;
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
        {
            return false;
        }
    }

    private async Task VerifyLedgersAsync(string occasion)
    {
        var rows = await QueryAsync("select id from orders");
        _rows.Verify(occasion, rows.Split('\n').ToHashSet());

        var stored = new Dictionary<string, string>();
        foreach (var path in _uploads.Keys)
        {
            using var response = await _browser.GetAsync(path);
            if (response.StatusCode == HttpStatusCode.NotFound) continue;
            stored[path] = await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
        }

        _uploads.Verify(occasion, stored.GetValueOrDefault);
    }

    private Task<string> QueryAsync(string sql) => RunAsync("app db shell", "-a=site", "postgres", "--", "-Atc", sql);

    private Task<string> RunAsync(string command, params string[] arguments) =>
        _cluster.RunAsync([.. command.Split(), "-n", _name, .. arguments]);

    /// <param name="Seconds">How long a task runs, as a word of the shell.</param>
    private sealed record BatchJob(string Name, int TaskCount, string[] Flags, string Seconds);
}
